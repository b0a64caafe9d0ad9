// Lists the occurrences that a declaration leaves out or starts at once, so that the response to
// the declaration can name them.

import type { ResponseOf } from '../../contract/index.ts';
import { omissionOf, type Present } from './advance.ts';
import { occurrencesFrom } from './calendar.ts';
import type { Schedule } from './schedule.ts';
import { transitionOf } from './transition.ts';

type Affected = NonNullable<ResponseOf<'POST /v1/schedules/{id}'>['affected']>[number];

const NAMED_MAX = 20;

function dueTimesOf({ spec, nextMs }: Schedule, nowMs: number): readonly number[] {
  if (nextMs === null) return [];
  try {
    return occurrencesFrom(spec, nextMs, nowMs, NAMED_MAX).slice(0, -1);
  } catch {
    // The times of a schedule must be changeable even if this node does not know its time zone.
    return [nextMs];
  }
}

/** `declared` has new times, which the leader has not computed yet. */
export function affectedBy(
  before: Schedule | undefined,
  declared: Schedule,
  present: Present,
): readonly Affected[] {
  const { nowMs, restoredMs } = present;
  const after = { ...declared, ...transitionOf(declared, restoredMs) };
  const dropped = (before === undefined ? [] : dueTimesOf(before, nowMs)).map(
    (scheduledMs): Affected => ({
      scheduledMs,
      outcome: 'missed',
      reason: 'it is due by the old times, and has not started',
    }),
  );
  const times = new Set(dueTimesOf(after, nowMs));
  if (after.nextMs === after.tooSoon?.scheduledMs) times.add(after.nextMs);
  const moved = [...times].flatMap((scheduledMs): Affected[] => {
    const omission = omissionOf(after, scheduledMs, present);
    if (omission === undefined)
      return [{ scheduledMs, outcome: 'started', reason: 'its period has had no run' }];
    const { outcome, reason = 'the schedule is paused' } = omission;
    return outcome === undefined ? [] : [{ scheduledMs, outcome, reason }];
  });
  return [...dropped, ...moved];
}

export function affectedText({ scheduledMs, outcome, reason }: Affected): string {
  const run = `The run of ${new Date(scheduledMs).toISOString().replace('.000', '')}`;
  return outcome === 'started'
    ? `${run} starts at once, because ${reason}.`
    : `${run} is left out, because ${reason}. A backfill that includes those in doubt can start its period.`;
}
