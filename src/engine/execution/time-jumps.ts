// Tracks jumps of cluster time, so that retention counts only elapsed time.
//
// A gid is new again after its retention, so a transaction that is deleted too early can run twice.
// A jump therefore postpones the deletion of everything that ended before it. One exception: after
// an outage of all nodes, only their clocks show how long it took. That time counts for what ended
// before the outage, once the clocks have confirmed it for a probation period. While the clocks do
// not confirm cluster time, an outage may be over already. So none counts for what ends then.
//
// Invariant: a jump is recorded by the first entry that has the new time, before its commands
// (raft/core/cluster-time.ts).

import type { ClockCheck, TimeJump } from '../commands/index.ts';
import { Catalog, type MutableState, type ReadableState } from '../state/index.ts';

/** Cluster time, and how far that is ahead of the clocks. */
export interface Now {
  readonly timeMs: number;
  readonly aheadMs?: number;
}

const CLOCK = new Catalog<readonly TimeJump[]>('clock', 1);
const UNCONFIRMED = new Catalog<{ readonly sinceMs: number }>('clock-unconfirmed', 1);
const AHEAD = new Catalog<{ readonly untilMs: number }>('clock-ahead', 1);
const AHEAD_PRECISION_MS = 1_000;
const JUMPS_MAX = 64;
/** Spares most entries a write while cluster time is ahead. */
const RESTART_GAP_MS_MIN = 500;

export function timeJumpsOf(state: ReadableState): readonly TimeJump[] {
  return CLOCK.get(state, 'jumps') ?? [];
}

export function recordTimeJump(state: MutableState, jump: TimeJump): void {
  const unconfirmed = UNCONFIRMED.get(state, 'time');
  const outage = jump.outage &&
    unconfirmed && {
      ...jump.outage,
      sinceMs: Math.min(jump.outage.sinceMs, unconfirmed.sinceMs - 1),
    };
  const jumps = [...timeJumpsOf(state), outage === undefined ? jump : { ...jump, outage }];
  const [first, second, ...later] = jumps;
  const isFull = jumps.length > JUMPS_MAX && first !== undefined && second !== undefined;
  // Merged, the two oldest keep transactions for longer, never for less.
  const kept = isFull ? [{ toMs: second.toMs, byMs: first.byMs + second.byMs }, ...later] : jumps;
  CLOCK.put(state, 'jumps', kept);
}

export function recordClockCheck(state: MutableState, timeMs: number, check: ClockCheck): void {
  const wasConfirmed = UNCONFIRMED.get(state, 'time') === undefined;
  if (wasConfirmed && !check.isConfirmed) UNCONFIRMED.put(state, 'time', { sinceMs: timeMs });
  const isConfirmedAgain = !wasConfirmed && check.isConfirmed;
  if (isConfirmedAgain) UNCONFIRMED.delete(state, 'time');
  if (isConfirmedAgain || check.wasAhead) restartProbation(state, check.countsFromMs);
}

/**
 * The time until which a leader has seen cluster time ahead of the clocks (patterns/key-age.ts). 0:
 * never.
 */
export function aheadUntilMsOf(state: ReadableState): number {
  return AHEAD.get(state, 'time')?.untilMs ?? 0;
}

/** The time is rounded up, which spares most entries a write. */
export function recordAhead(state: MutableState, timeMs: number): void {
  if (timeMs <= aheadUntilMsOf(state)) return;
  AHEAD.put(state, 'time', { untilMs: timeMs + AHEAD_PRECISION_MS });
}

/** Clocks that go back and forth have not confirmed an outage. */
function restartProbation(state: MutableState, countsFromMs: number): void {
  const jumps = timeJumpsOf(state);
  const isDue = ({ outage }: TimeJump): boolean =>
    outage !== undefined && outage.countsFromMs < countsFromMs - RESTART_GAP_MS_MIN;
  if (!jumps.some(isDue)) return;
  const restarted = jumps.map((jump) =>
    jump.outage === undefined ? jump : { ...jump, outage: { ...jump.outage, countsFromMs } },
  );
  CLOCK.put(state, 'jumps', restarted);
}

/** The time that the expiry of a transaction which ended at `endedMs` is compared with. */
export function retentionTimeMs(jumps: readonly TimeJump[], endedMs: number, now: Now): number {
  let unconfirmedMs = 0;
  let outagesMs = 0;
  for (const { toMs, byMs, outage } of jumps) {
    if (endedMs >= toMs) continue;
    const counts =
      outage !== undefined && endedMs <= outage.sinceMs && now.timeMs >= outage.countsFromMs;
    if (counts) outagesMs += byMs;
    else unconfirmedMs += byMs;
  }
  // If the clocks have been set back since, the outages were shorter than they said.
  return now.timeMs - unconfirmedMs - Math.min(outagesMs, now.aheadMs ?? 0);
}
