// Turns any number of changes into few reads.
//
// A change only marks a read. A marked read is made again when it has rested, and one that is under way is never
// cancelled. So a slow read always ends, and keeps the node busy for a quarter of the time at most.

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
