// Computes where a schedule begins after its times have changed. The workers of a rolling deploy
// may change the times back and forth at any moment. The computation needs time zone data, so it
// runs on the leader (task.ts) and not in the state machine.
//
// Invariant
//   OQ8. A change of the times gives no period a second run, and leaves no period without either a
//        run or a record of why it has none.

import { occurrenceAfter, wallMsAt } from './calendar.ts';
import { isSameDate, relationOf } from './periods.ts';
import type { Period, Schedule, Spec, TooSoon } from './schedule.ts';
import { type Next, nextAfter } from './zone-rules.ts';

export interface Transition extends Next {
  readonly cursorMs: number;
  readonly tooSoon: TooSoon | null;
}

/** Call this for a schedule without `nextMs`. @throws if this node cannot read the spec. */
export function transitionOf(schedule: Schedule, restoredMs: number): Transition {
  const { spec, changedMs } = schedule;
  const cursorMs = firstCursorOf(schedule);
  const last = changedMs === 0 ? null : lastPeriodOf(schedule, restoredMs);
  const tooSoon = last && tooSoonAfter(spec, last);
  return { cursorMs, ...nextAfter(spec, cursorMs), tooSoon };
}

/**
 * If the first new occurrence is later than the replaced occurrence, the cursor goes back to the
 * start of the replaced occurrence's period, so that this period still gets a run.
 */
function firstCursorOf({ spec, cursorMs, replacedMs, highestMs, createdMs }: Schedule): number {
  const nextMs = occurrenceAfter(spec, cursorMs);
  if (replacedMs === null || nextMs <= replacedMs) return cursorMs;
  const periodMs = Math.max(occurrenceAfter(spec, nextMs) - nextMs, nextMs - replacedMs);
  return Math.min(cursorMs, Math.max(highestMs, createdMs, replacedMs - periodMs));
}

/**
 * The latest period that has a run, will get one by a backfill, or may have one after a restore.
 */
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

/**
 * Only the first new occurrence can be too soon after the last run, because the second comes a
 * whole period of the new times later.
 */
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
