// Spreads a burst of requests over event loop iterations, a few milliseconds in each.
// Node delivers all received data before it runs timers, and 1,000 requests take half a second on a
// cold node: a leader would miss its heartbeats and be replaced.

import type { Clock } from './ports.ts';
import { SliceLength } from './slice-length.ts';

const SLICE_MS = 5;

export class TimeSlicedQueue {
  readonly #clock: Clock;
  /** When the first request of this event loop iteration began. */
  #startedAtMs: number | undefined;
  /** Waiting requests, in arrival order. */
  readonly #waiting: (() => void)[] = [];
  readonly #slice = new SliceLength(SLICE_MS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `begin` now, or in a later event loop iteration. Requests start in FIFO order. */
  schedule(begin: () => void): void {
    if (this.#waiting.length > 0 || this.#isSliceUsedUp()) this.#waiting.push(begin);
    else begin();
  }

  #isSliceUsedUp(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = nowMs;
      this.#clock.defer(() => this.#runNextSlice());
    }
    return nowMs - this.#startedAtMs >= this.#slice.ms;
  }

  #runNextSlice(): void {
    this.#startedAtMs = undefined;
    let count = 0;
    while (count < this.#waiting.length && !this.#isSliceUsedUp()) {
      this.#waiting[count]?.();
      count += 1;
    }
    this.#waiting.splice(0, count);
    this.#slice.ended(this.#waiting.length);
  }
}
