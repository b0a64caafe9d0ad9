// A ticket tracks the concurrency slot that an admitted request holds until its response
// (admission.ts). The handler may exchange one kind of slot for another: a regular slot to do work,
// a waiting slot to wait for a transaction, or an overflow slot, in which a request that found no
// regular slot is read to see whether it only waits, or may use the reserve.
//
// Invariant: a request holds exactly one slot.

import type { Priority } from '../../base/priority.ts';
import { type Admission, OverloadedError } from './admission.ts';

export const TOO_MANY_REQUESTS =
  'this node serves too many requests at the moment (api.inflightRequestsMax)';
const OVER_LIMITS =
  'this node serves too many requests at the moment (api.inflightRequestsMax or api.inflightBytesMax)';
const TOO_MANY_QUEUED = 'too many requests are queued for their commit on this node';
const TOO_MANY_WAITING =
  'too many requests wait for their transactions on this node (api.waitingRequestsMax)';

/** The handler of a route that `mayOverflow` calls `work` or `wait` before it uses the engine. */
export interface Ticket {
  /**
   * Exchanges an overflow slot, if it holds one, for a regular slot. New work is refused if it has
   * been read in the reserve.
   *
   * @throws OverloadedError
   */
  work(priority: Priority): void;
  /** Like `work` for running work, but returns false if the reserve is used up. */
  tryUseReserve(): boolean;
  /** Exchanges the request's slot for a waiting slot. @throws OverloadedError */
  wait(): void;
  /**
   * Like `wait`, but for when it is too late to refuse: if no waiting slot is free, the request
   * keeps its current slot.
   */
  tryWait(): void;
  /**
   * After `wait`: runs `run` under the semaphore that limits waiting requests' use of the engine
   * (engine-semaphore.ts), with what is left of `timeoutMs`. Only a saga's submit `mayShed`.
   *
   * @throws OverloadedError
   */
  withSemaphore<T>(
    timeoutMs: number,
    run: (remainingMs: number) => Promise<T>,
    mayShed?: boolean,
  ): Promise<T>;
}

const ignore = (): void => undefined;

/** For a request that bypasses admission control. */
export const UNLIMITED: Ticket = {
  work: ignore,
  tryUseReserve: () => true,
  wait: ignore,
  tryWait: ignore,
  withSemaphore: (timeoutMs, run) => run(timeoutMs),
};

interface Overflow {
  readonly bodyBytes: number;
}

/** The concurrency slot that one admitted request holds (admission.ts). */
export class AdmissionTicket implements Ticket {
  readonly #admission: Admission;
  readonly #overflowBytes: number;
  #holds: 'slot' | 'overflow' | 'waiting';
  #isInReserve = false;

  /** `holds`: the kind of slot that the request was admitted to. */
  constructor(admission: Admission, holds: 'slot' | Overflow) {
    this.#admission = admission;
    this.#holds = holds === 'slot' ? holds : 'overflow';
    this.#overflowBytes = holds === 'slot' ? 0 : holds.bodyBytes;
  }

  /**
   * Samples the load when the body has arrived. By the time the request is dequeued, newer requests
   * would make the node look overloaded.
   */
  received(): void {
    this.#isInReserve = this.#admission.isOverloaded;
  }

  work(priority: Priority): void {
    if (priority === 'admission' && this.#isInReserve) throw new OverloadedError(OVER_LIMITS);
    if (!this.#tryWork(priority)) throw new OverloadedError(TOO_MANY_REQUESTS);
  }

  tryUseReserve(): boolean {
    return this.#tryWork('progress');
  }

  #tryWork(priority: Priority): boolean {
    if (this.#holds !== 'overflow') return true;
    if (!this.#admission.enter(priority)) return false;
    this.#admission.leaveOverflow(this.#overflowBytes);
    this.#holds = 'slot';
    return true;
  }

  wait(): void {
    this.tryWait();
    if (this.#holds !== 'waiting') throw new OverloadedError(TOO_MANY_WAITING);
  }

  tryWait(): void {
    if (this.#holds === 'waiting' || !this.#admission.enterWaiting()) return;
    this.#releaseSlot();
    this.#holds = 'waiting';
  }

  async withSemaphore<T>(
    timeoutMs: number,
    run: (remainingMs: number) => Promise<T>,
    mayShed?: boolean,
  ): Promise<T> {
    const { semaphore } = this.#admission;
    const remainingMs = semaphore.tryAcquire()
      ? timeoutMs
      : await semaphore.acquire(timeoutMs, mayShed);
    if (remainingMs === undefined) throw new OverloadedError(TOO_MANY_QUEUED);
    try {
      return await run(remainingMs);
    } finally {
      semaphore.release();
    }
  }

  /** Call once, at the request's end. `bytes`: its share of the budget of bytes in flight. */
  leave(bytes: number): void {
    this.#admission.releaseBytes(bytes);
    this.#releaseSlot();
  }

  #releaseSlot(): void {
    if (this.#holds === 'slot') this.#admission.leave();
    else if (this.#holds === 'overflow') this.#admission.leaveOverflow(this.#overflowBytes);
    else this.#admission.leaveWaiting();
  }
}
