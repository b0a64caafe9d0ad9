// A token bucket. Pure: the time is passed in, and so is the rate, which may change at any time.

/** It begins full. */
export class TokenBucket {
  #tokens = Number.POSITIVE_INFINITY;
  #filledMs = 0;

  /** Adds the tokens for the time that has passed. Returns how long until it has `count`, or 0. */
  waitMs(count: number, perMs: number, capacity: number, nowMs: number): number {
    this.#tokens = Math.min(capacity, this.#tokens + Math.max(0, nowMs - this.#filledMs) * perMs);
    this.#filledMs = nowMs;
    return count > capacity ? Number.POSITIVE_INFINITY : Math.max(0, count - this.#tokens) / perMs;
  }

  /** Call `waitMs` first. */
  take(): void {
    this.#tokens -= 1;
  }

  /** The next `waitMs` drops what exceeds the capacity. */
  add(tokens: number): void {
    this.#tokens += tokens;
  }
}
