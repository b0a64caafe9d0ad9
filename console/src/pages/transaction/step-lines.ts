// The rows of a typed workflow as one line for each step, and the bars of these lines. Pure.

import { isUnfinished } from '../transactions/filter.ts';
import type { BADGES } from './badges.ts';
import { type Detail, isCommittedStep, isTimer, nameOfStep, type Row, stateOf } from './model.ts';

type State = keyof typeof BADGES;
type Child = NonNullable<Detail['awaitedChildren']>[number];

export interface Bar {
  readonly state: State;
  readonly fromMs: number;
  /** The end is undefined if the bar lasts until now. */
  readonly toMs: number | undefined;
}

export interface StepLine {
  /** The step, or a compensation or a join that has none in this run. */
  readonly row: Row;
  /** The compensation of the step, or the join of a child. */
  readonly undo: Row | undefined;
  readonly state: State;
  /** The bar of the step, and then that of its compensation, as far as they have begun. */
  readonly bars: readonly Bar[];
}

const UNDOING = new Set(['compensate', 'rollback', 'join']);
const OPEN = new Set<State>([
  'running',
  'sleeping',
  'listening',
  'due',
  'retrying',
  'compensationDue',
  'compensating',
  'compensationStuck',
  'cancelling',
]);
const PROBLEM_STATES = new Set<State>([
  'failed',
  'exhausted',
  'retrying',
  'unknown',
  'compensationStuck',
  'notCompensated',
  'partlyStands',
]);

export const LINE_FILTERS = {
  all: () => true,
  open: ({ state }: StepLine) => OPEN.has(state),
  problems: ({ state, row }: StepLine) =>
    PROBLEM_STATES.has(state) ||
    row.exhausted === true ||
    (row.status === 'failed' && !isTimer(row)),
  children: ({ row }: StepLine) => row.childGid !== undefined,
};

export type LineFilter = keyof typeof LINE_FILTERS;

/** Results belong to their steps, and signals have a list. The callback matters only while it fails. */
function isStep({ row, op, awaited, attempts }: Row, { obstacle }: Detail): boolean {
  if (op === 'resume') return obstacle?.row === row || (awaited && attempts.length > 0);
  return op !== 'result' && op !== 'signal' && !UNDOING.has(op);
}

export function stepLinesOf(detail: Detail): StepLine[] {
  const { rows, awaitedChildren = [] } = detail;
  const children = new Map(awaitedChildren.map((child) => [child.gid, child]));
  const standsAlone = (row: Row) => row.cleanup === true || row.inherited === true;
  const undos = new Map(
    rows
      .filter((row) => UNDOING.has(row.op) && !standsAlone(row))
      .map((row) => [row.branchId, row]),
  );
  return rows.flatMap((row): StepLine[] => {
    const child = children.get(row.childGid ?? '');
    // The child of an earlier run matters only until it has ended.
    if (row.op === 'join' && !row.wanted && row.status !== 'prepared') return [];
    if (UNDOING.has(row.op))
      return standsAlone(row) ? [loneLine(row, undoBar(row, detail, child), detail, child)] : [];
    if (!isStep(row, detail)) return [];
    const undo = row.op === 'action' || row.op === 'child' ? undos.get(row.branchId) : undefined;
    return [stepLine(row, undo, detail, child)];
  });
}

function loneLine(row: Row, bar: Bar | undefined, detail: Detail, child?: Child): StepLine {
  const joined = detail.runOf === undefined ? childState(child) : 'handedOn';
  const undone = undoState(row, detail, child) ?? (row.op === 'join' ? joined : 'idle');
  // A cleanup undoes no step.
  const state = row.cleanup && undone === 'compensated' ? 'succeed' : undone;
  return { row, undo: undefined, state, bars: bar === undefined ? [] : [bar] };
}

function stepLine(row: Row, undo: Row | undefined, detail: Detail, child?: Child): StepLine {
  const own = ownState(row, detail, child);
  // A child that has failed has rolled itself back.
  const undoing = row.op === 'child' && row.status === 'failed' ? undefined : undo;
  const ended = undoing && undoState(undoing, detail, child);
  // A barrier has skipped the compensation.
  const isSkipped = ended === 'compensated' && row.op === 'action' && row.stepState === 'done';
  const undone = isSkipped ? 'notCompensated' : ended;
  const second = undoing && undoBar(undoing, detail, child);
  const bars = [ownBar(row, own, detail), ...(second === undefined ? [] : [second])];
  return { row, undo, state: combined(row, own, undone), bars };
}

function combined(row: Row, own: State, undone: State | undefined): State {
  if (undone === undefined) return own;
  // The mark of a child whose rollback has stopped at a commit point of its own.
  if (row.committed) return 'partlyStands';
  if (row.op === 'child' && row.status === 'prepared') {
    if (undone === 'compensated') return 'cancelled';
    return undone === 'compensationStuck' || undone === 'notCompensated' ? undone : 'cancelling';
  }
  // A rollback repeats a step with an idempotency key before it compensates it.
  if (own === 'retrying') return own;
  // Why the step did not succeed says more than that its barrier is closed.
  const isSettled = undone === 'compensated' || undone === 'handedOn';
  return isSettled && (own === 'failed' || own === 'exhausted') ? own : undone;
}

function ownState(row: Row, detail: Detail, child?: Child): State {
  if (row.op !== 'child' || row.status !== 'prepared') return stateOf(row, detail);
  return row.awaited ? childState(child) : 'abandoned';
}

/** For children beyond the number that a node reads, it is known only that they have not ended. */
function childState(child: Child | undefined): State {
  if (child?.status === 'failed') return 'failed';
  if (child?.stuckGid) return 'retrying';
  if (child?.activity === 'sleeping') return 'sleeping';
  return child?.activity === 'waiting' ? 'listening' : 'running';
}

/** Returns undefined if nothing is to be undone. */
function undoState(undo: Row, { status, runOf }: Detail, child?: Child): State | undefined {
  if (!undo.wanted) return undefined;
  if (undo.status !== 'prepared') return 'compensated';
  if (!isUnfinished(status)) return runOf === undefined ? 'notCompensated' : 'handedOn';
  if (child?.stuckGid || undo.attempts.length > 0) return 'compensationStuck';
  return undo.awaited || child !== undefined ? 'compensating' : 'compensationDue';
}

function endOf({ atMs, durationMs }: Row['attempts'][number]): number {
  return atMs + durationMs;
}

function ownBar(row: Row, state: State, detail: Detail): Bar {
  const { op, createdMs, finishedMs, awaited, attempts } = row;
  const fromMs = op === 'resume' ? (attempts[0]?.atMs ?? detail.updatedMs) : createdMs;
  if (finishedMs !== null || awaited) return { state, fromMs, toMs: finishedMs ?? undefined };
  // The time at which a rollback has abandoned it is not recorded.
  const last = attempts.at(-1);
  return { state, fromMs, toMs: last ? endOf(last) : (detail.finishedMs ?? detail.updatedMs) };
}

/** A compensation is recorded long before it runs, so only its attempts and its end tell when. */
function undoBar(undo: Row, detail: Detail, child?: Child): Bar | undefined {
  const state = undoState(undo, detail, child);
  const fromMs = undo.attempts[0]?.atMs ?? undo.finishedMs;
  if (state === undefined || fromMs === null) return undefined;
  return { state, fromMs, toMs: undo.finishedMs ?? detail.finishedMs ?? undefined };
}

/**
 * Returns what no rollback compensates. For `children`, that is only the steps before their own
 * commit points.
 */
export function committedOf({ rows, run = 1 }: Detail) {
  const cancelled = new Set(
    rows.filter(({ op, wanted }) => op === 'join' && wanted).map(({ branchId }) => branchId),
  );
  const isWhole = (row: Row) => isCommittedStep(row) && !cancelled.has(row.branchId);
  return {
    earlierRuns: run > 1,
    steps: rows.filter(isWhole),
    children: rows.filter((row) => row.op === 'child' && row.committed && !isWhole(row)),
  };
}

export function matching(lines: readonly StepLine[], filter: LineFilter, text: string): StepLine[] {
  const sought = text.trim().toLowerCase();
  return lines.filter(
    (line) => LINE_FILTERS[filter](line) && nameOfStep(line.row).toLowerCase().includes(sought),
  );
}

/** The line that an operator has most likely come for. */
export function currentLine(
  lines: readonly StepLine[],
  { obstacle }: Detail,
): StepLine | undefined {
  const { open, problems } = LINE_FILTERS;
  const isBlocker = (row: Row | undefined) => row !== undefined && row.row === obstacle?.row;
  return (
    lines.find(({ row, undo }) => isBlocker(row) || isBlocker(undo)) ??
    lines.find((line) => open(line) && PROBLEM_STATES.has(line.state)) ??
    lines.find((line) => open(line) && line.state !== 'compensationDue') ??
    lines.findLast(problems) ??
    lines.at(-1)
  );
}

export interface Axis {
  readonly fromMs: number;
  readonly spanMs: number;
}

/** Returns undefined if none of these lines has begun. */
export function axisOf(lines: readonly StepLine[], nowMs: number): Axis | undefined {
  const bars = lines.flatMap((line) => line.bars);
  if (bars.length === 0) return undefined;
  const fromMs = Math.min(...bars.map((bar) => bar.fromMs));
  return { fromMs, spanMs: Math.max(1, ...bars.map(({ toMs = nowMs }) => toMs - fromMs)) };
}

/** Returns the position in percent of the axis. A bar outside of it is clipped. */
export function extentOf({ fromMs, toMs }: Bar, axis: Axis, nowMs: number) {
  const share = (ms: number) =>
    Math.min(100, Math.max(0, (100 * (ms - axis.fromMs)) / axis.spanMs));
  return { left: share(fromMs), width: Math.max(0, share(toMs ?? nowMs) - share(fromMs)) };
}
