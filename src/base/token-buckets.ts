// Token-bucket rate limits for many clients, in bounded memory.

/** An approximate LRU cache, which keeps at least `countMin` values and at most twice as many. */
export class RecentCache<T> {
  readonly #countMin: number;
  #current = new Map<string, T>();
  #previous = new Map<string, T>();

  constructor(countMin: number) {
    this.#countMin = countMin;
  }

  get(key: string): T | undefined {
    const current = this.#current.get(key);
    if (current !== undefined) return current;
    const previous = this.#previous.get(key);
    if (previous !== undefined) this.set(key, previous);
    return previous;
  }

  set(key: string, value: T): void {
    if (this.#current.size >= this.#countMin) {
      this.#previous = this.#current;
      this.#current = new Map();
    }
    this.#current.set(key, value);
  }
}

const CLIENTS_MIN = 10_000;

/**
 * A token bucket per key: `count` tokens, refilled evenly over `periodMs`. A `count` of 0 means no
 * limit.
 */
export class TokenBuckets {
  readonly #count: number;
  readonly #refillMs: number;
  readonly #used = new RecentCache<{ readonly count: number; readonly atMs: number }>(CLIENTS_MIN);

  constructor(count: number, periodMs: number) {
    this.#count = count;
    this.#refillMs = periodMs / count;
  }

  /** How long until the key has a token; 0 if it has one now. */
  waitMs(key: string, nowMs: number): number {
    if (this.#count === 0) return 0;
    return Math.max(0, this.#usedBy(key, nowMs) + 1 - this.#count) * this.#refillMs;
  }

  /** Takes a token and returns 0, or returns how long the key has to wait. */
  take(key: string, nowMs: number): number {
    const waitMs = this.waitMs(key, nowMs);
    if (waitMs === 0 && this.#count > 0)
      this.#used.set(key, { count: this.#usedBy(key, nowMs) + 1, atMs: nowMs });
    return waitMs;
  }

  #usedBy(key: string, nowMs: number): number {
    const used = this.#used.get(key);
    return used === undefined ? 0 : Math.max(0, used.count - (nowMs - used.atMs) / this.#refillMs);
  }
}
