// Where a schedule begins after its times have changed. The workers of a rolling deploy may change
// them back and forth at any moment. It needs time zones, so the leader computes it (task.ts).
//
// Invariant
//   OQ8. A change of the times gives no period a second run, and leaves none without a run or a record.

import { occurrenceAfter, wallMsAt } from './calendar.ts';
import { isSameDate, relationOf } from './periods.ts';
import type { Period, Schedule, Spec, TooSoon } from './schedule.ts';
import { type Next, nextAfter } from './zone-rules.ts';

export interface Transition extends Next {
  readonly cursorMs: number;
  readonly tooSoon: TooSoon | null;
}

/** For a schedule without `nextMs`. @throws if this node cannot read the spec. */
export function transitionOf(schedule: Schedule, restoredMs: number): Transition {
  const { spec, changedMs } = schedule;
  const cursorMs = firstCursorOf(schedule);
  const last = changedMs === 0 ? null : lastPeriodOf(schedule, restoredMs);
  const tooSoon = last && tooSoonAfter(spec, last);
  return { cursorMs, ...nextAfter(spec, cursorMs), tooSoon };
}

/** If the new times begin after the replaced occurrence, they count from the start of its period. */
function firstCursorOf({ spec, cursorMs, replacedMs, highestMs, createdMs }: Schedule): number {
  const nextMs = occurrenceAfter(spec, cursorMs);
  if (replacedMs === null || nextMs <= replacedMs) return cursorMs;
  const periodMs = Math.max(occurrenceAfter(spec, nextMs) - nextMs, nextMs - replacedMs);
  return Math.min(cursorMs, Math.max(highestMs, createdMs, replacedMs - periodMs));
}

/** The latest period that has a run, will get one by a backfill, or may have one after a restore. */
function lastPeriodOf({ last, queue, createdMs }: Schedule, restoredMs: number): Period | null {
  const periods = queue.flatMap(({ scheduledMs, untilMs }): Period[] =>
    untilMs === undefined ? [] : [{ scheduledMs, untilMs }],
  );
  if (restoredMs > createdMs)
    periods.push({ scheduledMs: restoredMs, untilMs: Number.POSITIVE_INFINITY });
  return periods.reduce(
    (latest, one) => (one.scheduledMs > (latest?.scheduledMs ?? 0) ? one : latest),
    last,
  );
}

/** Only the first new occurrence can be too soon, because the second is a new period later. */
function tooSoonAfter(spec: Spec, { scheduledMs: lastMs, untilMs }: Period): TooSoon | null {
  const scheduledMs = occurrenceAfter(spec, lastMs - 1);
  if (scheduledMs === lastMs) return null;
  const periodMs = Math.min(untilMs - lastMs, occurrenceAfter(spec, scheduledMs) - scheduledMs);
  const [lastWallMs, wallMs] = [wallMsAt(spec, lastMs), wallMsAt(spec, scheduledMs)];
  const relation =
    scheduledMs >= untilMs ? 'next' : relationOf(lastWallMs, wallMs, periodMs, 'everyMs' in spec);
  if (relation === 'next') return null;
  const isCovered = relation === 'same' && isSameDate(lastWallMs, wallMs);
  return { scheduledMs, outcome: isCovered ? 'skipped' : 'in_doubt' };
}
