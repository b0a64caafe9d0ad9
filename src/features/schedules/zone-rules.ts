// Keeps the identity of an occurrence when the rules of its time zone change with an update of
// Node.js, or differ between the nodes of a cluster.
//
// Invariant
//   OQ16. Each local time has one run. The stored next occurrence keeps its instant, and so its
//         gid. The occurrence after it is the one with the next local time.

import { isOccurrence, occurrenceAfter, offsetsOfSpec, wallMsAt } from './calendar.ts';
import { endOfGap } from './clock-gap.ts';
import type { LocalTime, Schedule, Spec } from './schedule.ts';

const HOUR_MS = 3_600_000;
/**
 * The amounts by which a change of a zone's rules can shift an occurrence, the most likely first.
 */
const SHIFTS_MS = [0, 1, -1, 0.5, -0.5, 2, -2, 3, -3].map((hours) => hours * HOUR_MS);
const EVERY_HOUR = /^@hourly|^\s*\S+\s+[*?](?:\/1)?\s/;

export interface Next {
  readonly nextMs: number;
  readonly nextLocal: LocalTime | undefined;
}

/**
 * Returns the first occurrence after `afterMs`. If new rules have moved that occurrence to or
 * before the cursor, it is placed one second after the cursor.
 */
export function nextAfter(spec: Spec, afterMs: number, cursorMs = afterMs): Next {
  const timeMs = occurrenceAfter(spec, afterMs);
  const nextMs = timeMs > cursorMs ? timeMs : cursorMs + 1_000;
  const nextLocal = offsetsOfSpec(spec) && { scheduledMs: nextMs, wallMs: wallMsAt(spec, timeMs) };
  return { nextMs, nextLocal };
}

/** How much later the next occurrence is by this node's time zone rules than its stored time. */
export function shiftOf({ spec, nextMs, nextLocal }: Schedule): number {
  const offsetAt = offsetsOfSpec(spec);
  if (!('cron' in spec) || offsetAt === undefined || nextMs === null) return 0;
  if (nextLocal?.scheduledMs !== nextMs)
    return SHIFTS_MS.find((shiftMs) => isOccurrence(spec, nextMs + shiftMs)) ?? 0;
  const { wallMs } = nextLocal;
  const nearMs = wallMs - offsetAt(nextMs);
  if (nearMs === nextMs) return 0;
  const shiftMs = (endOfGap(offsetAt, wallMs) ?? wallMs - offsetAt(nearMs)) - nextMs;
  // A schedule for every hour runs in each hour that passes, as it does when daylight saving begins
  // or ends. So whole hours of the shift are ignored.
  return EVERY_HOUR.test(spec.cron) ? shiftMs % HOUR_MS : shiftMs;
}

/**
 * The end of the last gap that does not end at an occurrence by this node's time zone rules, or 0.
 * Such a gap was recorded under other rules, so it may now contain an occurrence that has run.
 */
export function otherRulesMsOf({ spec, gaps }: Schedule): number {
  if (offsetsOfSpec(spec) === undefined) return 0;
  return (
    gaps.findLast(({ state, untilMs }) => state === 'not_run' && !isOccurrence(spec, untilMs))
      ?.untilMs ?? 0
  );
}
