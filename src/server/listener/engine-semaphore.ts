// A semaphore for requests that wait for their transaction to end (such as `wait_result`). Each
// holds a permit while the engine commits or reads for it. Such requests do not count against the
// limit on requests in flight (admission.ts), so a burst of them would otherwise exceed the
// engine's limit on open operations, and starve all other requests.
//
// Invariants: permits are granted in FIFO order, and none is free while a request is queued. A
// backlog that cannot drain in time is shed by the rule of the admission queue, which cannot see it: a fast node
// serves all permits too quickly for that queue to detect an overload.

import type { Cancel, Clock } from '../../base/ports.ts';
import { OverloadDetector, type Queued } from '../../engine/operations/index.ts';

/**
 * The fraction of its timeout for which a request may queue. The rest is for its commit, as in the
 * leader's own queue.
 */
const QUEUE_TIMEOUT_FRACTION = 0.8;

interface QueuedRequest extends Queued {
  readonly untilMs: number;
  readonly mayShed: boolean;
  readonly cancelTimer: Cancel;
  readonly resolve: (remainingMs: number) => void;
}

/** Limits how many of the requests that await a transaction use the engine at once. */
export class EngineSemaphore {
  readonly #clock: Clock;
  readonly #queue = new Set<QueuedRequest>();
  readonly #detector: OverloadDetector;
  #freeCount: number;
  /** Only these count as the backlog, or a flood of other requests would shut out every saga. */
  #sheddableCount = 0;

  constructor(clock: Clock, count: number) {
    this.#clock = clock;
    this.#detector = new OverloadDetector(clock.monotonicMs());
    this.#freeCount = count;
  }

  /** Takes a permit if one is free. The caller must then call `release`. */
  tryAcquire(): boolean {
    if (this.#freeCount === 0) return false;
    this.#freeCount -= 1;
    return true;
  }

  /**
   * Queues for a permit, which the caller must `release`. Resolves to the time left, or to
   * undefined, without a permit, on timeout or, if it `mayShed`, in a sustained overload.
   */
  acquire(timeoutMs: number, mayShed = false): Promise<number | undefined> {
    const sinceMs = this.#clock.monotonicMs();
    const [oldest] = this.#queue;
    const waitMsMax = QUEUE_TIMEOUT_FRACTION * timeoutMs;
    this.#detector.observe(sinceMs, oldest, this.#queue.size, waitMsMax);
    if (mayShed && this.#sheddableCount >= this.#detector.lengthMax) {
      this.#detector.countShed();
      return Promise.resolve(undefined);
    }
    return new Promise((resolve) => {
      const cancelTimer = this.#clock.after(waitMsMax, () => {
        this.#remove(queued);
        resolve(undefined);
      });
      const [admittedBefore, untilMs] = [this.#detector.admittedCount, sinceMs + timeoutMs];
      const queued = { sinceMs, admittedBefore, untilMs, mayShed, cancelTimer, resolve };
      this.#queue.add(queued);
      if (mayShed) this.#sheddableCount += 1;
    });
  }

  release(): void {
    const [next] = this.#queue.size === 0 ? [] : this.#queue;
    if (next === undefined) {
      this.#freeCount += 1;
      return;
    }
    this.#remove(next);
    this.#detector.countAdmission();
    next.cancelTimer();
    next.resolve(Math.max(1, next.untilMs - this.#clock.monotonicMs()));
  }

  #remove(request: QueuedRequest): void {
    this.#queue.delete(request);
    if (request.mayShed) this.#sheddableCount -= 1;
  }
}
