// Coalesces invalidations into few refetches.
//
// A change only marks a query as stale. It is refetched after a cooldown, and an in-flight request
// is never cancelled. So a slow query always completes, and uses at most a quarter of the node's
// time.

const REST_MIN_MS = 1_000;
const REST_PER_WORK = 3;

export class Pacer {
  #isMarked = false;
  #startedMs = 0;
  #restedMs = 0;

  mark(): void {
    this.#isMarked = true;
  }

  started(nowMs: number): void {
    this.#isMarked = false;
    this.#startedMs = nowMs;
  }

  ended(nowMs: number): void {
    this.#restedMs = nowMs + Math.max(REST_MIN_MS, REST_PER_WORK * (nowMs - this.#startedMs));
  }

  isDue(nowMs: number): boolean {
    return this.#isMarked && nowMs >= this.#restedMs;
  }
}
