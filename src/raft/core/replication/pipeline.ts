// How many appends (AppendEntries messages) may be in flight to a follower, and when the next may
// be sent.
//
// A nearby follower gets at most `inflightAppendsMax`. More would only wait in its queue, whereas
// entries that wait at the leader are batched into one append, whose cost hardly depends on its
// size. A distant follower gets extra appends to fill its round trip, so that an entry does not
// wait for the response to an earlier one. The extra appends are paced: otherwise a burst would use
// them all up, and the rest of the round trip would pass without any.
//
// Example: at 60 ms, 2 + 30 appends may be in flight, and from the third on they leave 2 ms apart.
//
// Invariant
//   PI1. Below a round trip of SPACING_MS_MIN, a follower gets no extra append.
//
// Source: thesis §10.2.2.

import type { MonotonicMs, RaftConfig } from '../types.ts';

/** The least interval between extra appends, which bounds their cost. Timers are not much finer. */
const SPACING_MS_MIN = 2;
/** The minimum round trip is taken over the current and the previous period of this length. */
const PERIOD_MS = 10_000;

/**
 * The round-trip time of heartbeats, which involve no disk write. It is the recent minimum, because
 * a busy follower also responds late, and more appends would make it busier.
 */
export class RoundTrip {
  #currentMs = Number.POSITIVE_INFINITY;
  #previousMs = Number.POSITIVE_INFINITY;
  #periodEndMs: MonotonicMs = Number.NEGATIVE_INFINITY;

  /** Undefined before the first sample. */
  get ms(): number | undefined {
    const minimumMs = Math.min(this.#currentMs, this.#previousMs);
    return Number.isFinite(minimumMs) ? minimumMs : undefined;
  }

  sample(sentAtMs: MonotonicMs, nowMs: MonotonicMs): void {
    if (nowMs >= this.#periodEndMs) {
      this.#previousMs = this.#currentMs;
      this.#currentMs = Number.POSITIVE_INFINITY;
      this.#periodEndMs = nowMs + PERIOD_MS;
    }
    this.#currentMs = Math.min(this.#currentMs, nowMs - sentAtMs);
  }
}

/** How long after the last append the next may be sent; Infinity if only after a response. */
export function appendSpacingMs(
  { inflightAppendsMax, pacedAppendsMax }: RaftConfig,
  inflightCount: number,
  roundTripMs = 0,
): number {
  if (inflightCount < inflightAppendsMax) return 0;
  const pacedCount = Math.min(Math.floor(roundTripMs / SPACING_MS_MIN), pacedAppendsMax);
  if (inflightCount >= inflightAppendsMax + pacedCount) return Number.POSITIVE_INFINITY;
  return roundTripMs / pacedCount;
}
