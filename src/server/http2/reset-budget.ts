// Counts the streams of an HTTP/2 connection that were reset, to detect a flood of resets. It is a
// leaky bucket with nghttp2's rate.

import type { Clock } from '../../base/ports.ts';

const LEAK_PER_MS = 33 / 1_000;

/** A leaky bucket that counts a connection's stream resets. */
export class ResetBudget {
  readonly #clock: Clock;
  #count = 0;
  #atMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts one more reset. Returns the level of the bucket. */
  spend(): number {
    const nowMs = this.#clock.monotonicMs();
    this.#count = Math.max(0, this.#count - (nowMs - this.#atMs) * LEAK_PER_MS) + 1;
    this.#atMs = nowMs;
    return this.#count;
  }
}
