// How many appends may be in flight to a follower, and when the next may leave.
//
// A nearby follower gets `inflightAppendsMax`. More would only wait in its queue, while entries
// that wait here share an append, whose cost hardly depends on its size. A distant one gets further
// appends to fill its round trip, so that an entry does not wait for the response to an earlier
// one. These are paced: otherwise a burst would use them all up, and the rest of the round trip
// would pass without any.
//
// Example: at 60 ms, 2 + 30 appends may be in flight, and from the third on they leave 2 ms apart.
//
// Invariant
//   PI1. Below a round trip of SPACING_MS_MIN, a follower gets no further append.
//
// Source: thesis §10.2.2.

import type { MonotonicMs, RaftConfig } from '../types.ts';

/** Bounds the cost of further appends. Timers are not much finer. */
const SPACING_MS_MIN = 2;
/** A sample counts for one or two of these periods. */
const PERIOD_MS = 10_000;

/**
 * The round trip of heartbeats, which wait for no disk. It is the recent minimum, because a busy
 * process responds late too, and more appends would make it busier.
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
