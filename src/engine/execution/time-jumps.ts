// Tracks jumps of cluster time (docs/reference/glossary.md), so that the retention of finished transactions
// counts only time that has really elapsed.
//
// A gid can be reused after its retention, so a transaction that is deleted too early can run
// twice. A jump therefore postpones the deletion of everything that ended before it.
//
// The exception is the jump after an outage of all nodes, whose length only their wall clocks show.
// It counts towards the retention of transactions that ended before the outage, once the wall
// clocks have agreed with cluster time for a confirmation period. It never counts for a transaction
// that ended while they disagreed, because the outage may already have been over by then.
//
// Invariant: a jump is recorded by the first entry that has the new time, before its commands
// (raft/core/cluster-time.ts).

import type { ClockCheck, TimeJump } from '../commands/index.ts';
import { Catalog, type MutableState, type ReadableState } from '../state/index.ts';

/** Cluster time, and how far it is ahead of the nodes' wall clocks. */
export interface Now {
  readonly timeMs: number;
  readonly aheadOfWallMs?: number;
}

const CLOCK = new Catalog<readonly TimeJump[]>('clock', 1);
/** Present while the nodes' wall clocks do not confirm cluster time. */
const UNCONFIRMED = new Catalog<{ readonly sinceMs: number }>('clock-unconfirmed', 1);
/** Until when cluster time was ahead of the wall clocks. */
const AHEAD = new Catalog<{ readonly untilMs: number }>('clock-ahead', 1);
const AHEAD_PRECISION_MS = 1_000;
const JUMPS_MAX = 64;
/**
 * Confirmation periods are extended only once one would grow by this much. Otherwise every log
 * entry would write to the state while cluster time is ahead of the wall clocks.
 */
const CONFIRMATION_EXTENSION_MS_MIN = 500;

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
  // When the list is full, the two oldest jumps are merged. That can only delay deletions.
  const kept = isFull ? [{ toMs: second.toMs, byMs: first.byMs + second.byMs }, ...later] : jumps;
  CLOCK.put(state, 'jumps', kept);
}

export function recordClockCheck(state: MutableState, timeMs: number, check: ClockCheck): void {
  const wasConfirmed = UNCONFIRMED.get(state, 'time') === undefined;
  if (wasConfirmed && !check.isConfirmed) UNCONFIRMED.put(state, 'time', { sinceMs: timeMs });
  const isConfirmedAgain = !wasConfirmed && check.isConfirmed;
  if (isConfirmedAgain) UNCONFIRMED.delete(state, 'time');
  if (isConfirmedAgain || check.wasAheadOfWall) restartConfirmation(state, check.countsFromMs);
}

/**
 * The time until which a leader has seen cluster time ahead of the wall clocks, or 0 if never. It
 * helps to bound the age of idempotency keys (patterns/key-age.ts).
 */
export function aheadOfWallUntilMsOf(state: ReadableState): number {
  return AHEAD.get(state, 'time')?.untilMs ?? 0;
}

/** Records that cluster time is ahead. Adds a margin, so most log entries need no write. */
export function recordAheadOfWall(state: MutableState, timeMs: number): void {
  if (timeMs <= aheadOfWallUntilMsOf(state)) return;
  AHEAD.put(state, 'time', { untilMs: timeMs + AHEAD_PRECISION_MS });
}

/** Restarts the confirmation period of all outages: wall clocks that jump confirm nothing. */
function restartConfirmation(state: MutableState, countsFromMs: number): void {
  const jumps = timeJumpsOf(state);
  const isDue = ({ outage }: TimeJump): boolean =>
    outage !== undefined && outage.countsFromMs < countsFromMs - CONFIRMATION_EXTENSION_MS_MIN;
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
  // If the wall clocks have been set back since, they overstated the length of the outages.
  return now.timeMs - unconfirmedMs - Math.min(outagesMs, now.aheadOfWallMs ?? 0);
}
