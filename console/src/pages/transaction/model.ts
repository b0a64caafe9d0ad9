// The rows of a transaction as steps, and their positions in the graph. Pure.

import type { ResponseOf } from '../../../../src/contract/index.ts';
import { isUnfinished } from '../transactions/filter.ts';

export type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
export type Repairs = ResponseOf<'GET /v1/transactions/{gid}/repairs'>;
export type Row = Detail['rows'][number];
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

/** A child that has failed is marked too, if some of its own steps are committed. */
export function isCommittedStep({ committed, op, status }: Row): boolean {
  return committed === true && op !== 'join' && status === 'succeed';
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

function timerState({ op, status, awaited }: Row) {
  if (status === 'succeed') return op === 'sleep' ? 'elapsed' : 'signalled';
  if (status === 'failed') return 'timedOut';
  if (!awaited) return 'abandoned';
  return op === 'sleep' ? 'sleeping' : 'listening';
}

export function stateOf(row: Row, detail: Detail) {
  const { status } = detail;
  if (isTimer(row)) return timerState(row);
  if (isCommittedStep(row)) return 'committed';
  if (row.exhausted && row.status !== 'succeed') return 'exhausted';
  if (row.status !== 'prepared') return row.status;
  if (row.wanted && detail.runOf !== undefined) return 'handedOn';
  // A worker records its step before it runs it.
  if (row.op === 'action' && row.attemptCount === 0 && isTypedWorkflow(detail))
    return row.awaited ? 'running' : 'unknown';
  if (row.awaited) return row.attemptCount > 0 ? 'retrying' : 'due';
  if (row.attemptCount > 0) return 'unknown';
  const isCompensation = row.compensates !== null || row.cleanup === true || row.inherited === true;
  const mayBeCalled = isCompensation ? row.wanted : status !== 'aborting';
  return isUnfinished(status) && mayBeCalled ? 'waiting' : 'idle';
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

/** As in dtm, a workflow's custom data has its name, and its input in base64. */
export function inputOfWorkflow(customData: string): string {
  try {
    const { data } = JSON.parse(customData) as { data: string };
    return new TextDecoder().decode(Uint8Array.from(atob(data), (byte) => byte.charCodeAt(0)));
  } catch {
    return customData;
  }
}
