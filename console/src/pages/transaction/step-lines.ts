// The rows of a typed workflow as one line for each step, and the bars of these lines. Pure.

import { type Detail, isTimer, nameOfStep, type Row, type State } from './model.ts';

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

const OPEN = new Set<State>([
  'running',
  'sleeping',
  'listening',
  'due',
  'paused',
  'retrying',
  'compensation_due',
  'compensating',
  'compensation_stuck',
  'cancelling',
]);
const PROBLEM_STATES = new Set<State>([
  'failed',
  'exhausted',
  'retrying',
  'unknown',
  'compensation_stuck',
  'not_undone',
  'partly_undone',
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

/** The callback has a line only while it fails. */
function isFailingCallback({ row, op, awaited, attempts }: Row, { obstacle }: Detail): boolean {
  return op === 'resume' && (obstacle?.row === row || (awaited && attempts.length > 0));
}

export function stepLinesOf(detail: Detail): StepLine[] {
  return detail.rows.flatMap((row): StepLine[] => {
    if (row.step === undefined && !isFailingCallback(row, detail)) return [];
    const state = row.step?.state ?? row.state;
    const undo = detail.rows[row.step?.undoRow ?? -1];
    const standsAlone = row.cleanup === true || row.inherited === true;
    const bars = standsAlone
      ? undoBars(row, state, detail)
      : [ownBar(row, row.state, detail), ...(undo ? undoBars(undo, state, detail) : [])];
    return [{ row, undo, state, bars }];
  });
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
function undoBars(undo: Row, state: State, detail: Detail): Bar[] {
  const fromMs = undo.attempts[0]?.atMs ?? undo.finishedMs;
  if (!undo.wanted || undo.state === 'not_needed' || fromMs === null) return [];
  const toMs = undo.finishedMs ?? detail.finishedMs ?? undefined;
  return [{ state: undo.state === 'succeed' ? 'compensated' : state, fromMs, toMs }];
}

/**
 * Returns what no rollback compensates. For `children`, that is only the steps before their own
 * commit points.
 */
export function committedOf({ rows, run = 1 }: Detail) {
  return {
    earlierRuns: run > 1,
    steps: rows.filter(({ step }) => step?.state === 'committed'),
    children: rows.filter(({ step, committed }) => committed && step?.state === 'partly_undone'),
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
    lines.find((line) => open(line) && line.state !== 'compensation_due') ??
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
