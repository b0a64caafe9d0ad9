// The rows of a transaction as steps, and their positions in the graph. Pure.

import type { ResponseOf } from '../../../../src/contract/index.ts';

export type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
export type Repairs = ResponseOf<'GET /v1/transactions/{gid}/repairs'>;
export type Row = Detail['rows'][number];
export type State = Row['state'];
/** A call, and the one that undoes it. */
export type Step = readonly [Row, ...Row[]];

export function isTypedWorkflow({ rows }: Detail): boolean {
  return rows[0]?.op === 'resume';
}

/** Whether the worker of a typed workflow runs the row, so that the cluster calls nothing. */
export function isRunByWorker(row: Row, detail: Detail): boolean {
  return isTypedWorkflow(detail) && (row.op === 'action' || isTimer(row));
}

export function isTimer({ op }: Row): boolean {
  return op === 'sleep' || op === 'wait';
}

/** Whether the node lists the row among those whose outcome can be recorded now. */
export function isResolvable(row: Row, repairs: Repairs | undefined): boolean {
  const { branches = [] } =
    repairs?.actions.find(({ action }) => action === 'resolve-branch') ?? {};
  return branches.some(({ branchId, op }) => branchId === row.branchId && op === row.op);
}

export function nameOfStep({ stepName, branchId }: Row): string {
  return stepName ?? branchId;
}

/** The row that has what a step of a typed workflow returned, or the signal that ended a wait. */
export function resultOf({ branchId, op, status }: Row, { rows }: Detail): Row | undefined {
  const wanted =
    op === 'action' || op === 'child'
      ? 'result'
      : op === 'wait' && status === 'succeed' && 'signal';
  return rows.findLast((one) => one.op === wanted && one.branchId === branchId);
}

/** The names of the open waits for which no signal has come, without the count of a repeatable one. */
export function awaitedSignals({ rows }: Detail): string[] {
  const arrived = rows.filter(({ op, status }) => op === 'signal' && status === 'succeed');
  return rows
    .filter(({ op, awaited }) => op === 'wait' && awaited)
    .filter((wait) => !arrived.some(({ branchId }) => branchId === wait.branchId))
    .map((wait) => nameOfStep(wait).replace(/#\d+$/, ''));
}

export function stuckChildren({ awaitedChildren = [] }: Detail): string[] {
  return awaitedChildren.flatMap(({ stuckGid }) => stuckGid ?? []);
}

export function stepsOf(rows: readonly Row[]): Step[] {
  const steps = new Map<number, [Row, ...Row[]]>();
  for (const row of rows) if (row.compensates === null) steps.set(row.row, [row]);
  for (const row of rows) if (row.compensates !== null) steps.get(row.compensates)?.push(row);
  return [...steps.values()];
}

type Attempt = Row['attempts'][number];

/** Consecutive attempts with the same result are one entry: its first attempt, and its last. */
export function foldAttempts(attempts: readonly Attempt[]) {
  const runs: { first: Attempt; last: Attempt; count: number }[] = [];
  for (const attempt of attempts) {
    const run = runs.at(-1);
    const fields = ['outcome', 'errorKind', 'answer'] as const;
    if (run !== undefined && fields.every((field) => run.last[field] === attempt[field])) {
      run.last = attempt;
      run.count += 1;
    } else runs.push({ first: attempt, last: attempt, count: 1 });
  }
  return runs;
}

export function needsAttention({ awaited, status, attemptCount }: Row): boolean {
  return awaited || status === 'failed' || (status === 'prepared' && attemptCount > 0);
}

/** A long transaction drops the responses of older attempts. Their kind is then "other", although the error may have been the same. */
export function isSpecificError(errorKind: string | null): errorKind is string {
  return errorKind !== null && errorKind !== 'other';
}

export interface Position {
  readonly step: Step;
  readonly column: number;
  readonly lane: number;
  readonly before: readonly Position[];
}

/** Each step is placed to the right of all that come before it. */
export function positionsOf(steps: readonly Step[]): Position[] {
  const places = new Map<Step, Position>();
  const lanes: number[] = [];
  const entered = new Set<Step>();
  const place = (step: Step): Position | undefined => {
    if (entered.has(step)) return places.get(step);
    entered.add(step);
    const before = steps
      .filter((other) => other.some(({ row }) => step[0].after.includes(row)))
      .flatMap((other) => place(other) ?? []);
    const column = Math.max(0, ...before.map((one) => one.column + 1));
    const lane = lanes[column] ?? 0;
    lanes[column] = lane + 1;
    return places.set(step, { step, column, lane, before }).get(step);
  };
  return steps.flatMap((step) => place(step) ?? []);
}
