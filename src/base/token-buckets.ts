// Token-bucket rate limits for many clients, in bounded memory.

import { TokenBucket } from '../shared/token-bucket.ts';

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
  readonly #perMs: number;
  readonly #buckets = new RecentCache<TokenBucket>(CLIENTS_MIN);

  constructor(count: number, periodMs: number) {
    this.#count = count;
    this.#perMs = count / periodMs;
  }

  /** How long until the key has a token; 0 if it has one now. */
  waitMs(key: string, nowMs: number): number {
    return this.#buckets.get(key)?.waitMs(1, this.#perMs, this.#count, nowMs) ?? 0;
  }

  /** Takes a token and returns 0, or returns how long the key has to wait. */
  take(key: string, nowMs: number): number {
    if (this.#count === 0) return 0;
    if (this.#buckets.get(key) === undefined) this.#buckets.set(key, new TokenBucket());
    const waitMs = this.waitMs(key, nowMs);
    if (waitMs === 0) this.#buckets.get(key)?.take();
    return waitMs;
  }
}
