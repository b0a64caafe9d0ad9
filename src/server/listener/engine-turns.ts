// A semaphore for the commits of waiting requests. They hold no slot, so a burst of them would
// otherwise exceed the operations that the engine keeps open, and crowd all other requests out.
// Invariant: turns are given in the order of arrival, and none is free while a request is queued.

import type { Cancel, Clock } from '../../base/ports.ts';

/** The rest of a request's time is for its commit, as in the leader's own queue. */
const QUEUED_SHARE = 0.8;

interface QueuedRequest {
  readonly untilMs: number;
  readonly cancelTimer: Cancel;
  readonly resolve: (leftMs: number) => void;
}

export class EngineTurns {
  readonly #clock: Clock;
  readonly #queue = new Set<QueuedRequest>();
  #freeCount: number;

  constructor(clock: Clock, count: number) {
    this.#clock = clock;
    this.#freeCount = count;
  }

  /** After true, `give` must follow. */
  takeFree(): boolean {
    if (this.#freeCount === 0) return false;
    this.#freeCount -= 1;
    return true;
  }

  /**
   * Queues for a turn. Resolves to the time left, and `give` must follow, or to undefined on
   * timeout.
   */
  take(timeoutMs: number): Promise<number | undefined> {
    return new Promise((resolve) => {
      const cancelTimer = this.#clock.after(QUEUED_SHARE * timeoutMs, () => {
        this.#queue.delete(queued);
        resolve(undefined);
      });
      const queued = { untilMs: this.#clock.monotonicMs() + timeoutMs, cancelTimer, resolve };
      this.#queue.add(queued);
    });
  }

  give(): void {
    const [next] = this.#queue.size === 0 ? [] : this.#queue;
    if (next === undefined) {
      this.#freeCount += 1;
      return;
    }
    this.#queue.delete(next);
    next.cancelTimer();
    next.resolve(Math.max(1, next.untilMs - this.#clock.monotonicMs()));
  }
}
