// The slot that an admitted request holds until its response (admission.ts), which its handler may
// exchange. Invariants: a request holds exactly one of a slot, an overflow slot and a waiting slot.
// A refusal here comes before the engine has seen the request.

import type { Priority } from '../../base/priority.ts';
import { type Admission, CrowdedError } from './admission.ts';

export const TOO_MANY_REQUESTS = 'this node serves too many requests at the moment';
const TOO_MANY_WAITING =
  'too many requests wait for their transactions on this node (api.waitingRequestsMax)';

/** The handler of a route that `mayWait` calls `work` or `wait` before it uses the engine. */
export interface Ticket {
  /** The request needs a slot. @throws CrowdedError */
  work(priority: Priority): void;
  /** The request will wait for a transaction, and gives up its slot. @throws CrowdedError */
  wait(): void;
  /**
   * Like `wait`, when it is too late to refuse: without a waiting slot, the request keeps its own.
   */
  tryWait(): void;
  /** After `wait`: `run` uses the engine, for what is left of `timeoutMs`. @throws CrowdedError */
  inTurn<T>(timeoutMs: number, run: (leftMs: number) => Promise<T>): Promise<T>;
}

const ignore = (): void => undefined;

/** For a request that passes no admission. */
export const UNLIMITED: Ticket = {
  work: ignore,
  wait: ignore,
  tryWait: ignore,
  inTurn: (timeoutMs, run) => run(timeoutMs),
};

export interface WaitObserver {
  waitBegan(): void;
  waitEnded(): void;
}

interface Overflow {
  readonly bodyBytes: number;
}

export class AdmissionTicket implements Ticket {
  readonly #admission: Admission;
  readonly #observer: WaitObserver | undefined;
  readonly #overflowBytes: number;
  #holds: 'slot' | 'overflow' | 'waiting';

  /** `holds`: the kind of slot that the request was admitted to. */
  constructor(admission: Admission, holds: 'slot' | Overflow, observer?: WaitObserver) {
    this.#admission = admission;
    this.#holds = holds === 'slot' ? holds : 'overflow';
    this.#overflowBytes = holds === 'slot' ? 0 : holds.bodyBytes;
    this.#observer = observer;
  }

  work(priority: Priority): void {
    if (this.#holds !== 'overflow') return;
    if (!this.#admission.enter(priority)) throw new CrowdedError(TOO_MANY_REQUESTS);
    this.#admission.leaveOverflow(this.#overflowBytes);
    this.#holds = 'slot';
  }

  wait(): void {
    this.tryWait();
    if (this.#holds !== 'waiting') throw new CrowdedError(TOO_MANY_WAITING);
  }

  tryWait(): void {
    if (this.#holds === 'waiting' || !this.#admission.enterWaiting()) return;
    this.#releaseSlot();
    this.#holds = 'waiting';
    this.#observer?.waitBegan();
  }

  async inTurn<T>(timeoutMs: number, run: (leftMs: number) => Promise<T>): Promise<T> {
    const { turns } = this.#admission;
    const leftMs = turns.takeFree() ? timeoutMs : await turns.take(timeoutMs);
    if (leftMs === undefined) throw new CrowdedError(TOO_MANY_REQUESTS);
    try {
      return await run(leftMs);
    } finally {
      turns.give();
    }
  }

  /** To be called once, at the request's end. `bytes`: what it has taken. */
  leave(bytes: number): void {
    this.#admission.giveBytes(bytes);
    this.#releaseSlot();
  }

  #releaseSlot(): void {
    if (this.#holds === 'slot') this.#admission.leave();
    else if (this.#holds === 'overflow') this.#admission.leaveOverflow(this.#overflowBytes);
    else {
      this.#admission.leaveWaiting();
      this.#observer?.waitEnded();
    }
  }
}
