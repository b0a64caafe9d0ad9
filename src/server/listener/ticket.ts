// A ticket tracks the concurrency slot that an admitted request holds until its response
// (admission.ts): a regular slot to do work, a waiting slot to wait for a transaction, or an overflow
// slot, in which a request that found no regular slot is read to see what it needs. The slot follows
// from what the request asks of the engine (client-coordinator.ts), so no handler sees the ticket.
//
// Invariant: a request holds exactly one slot.

import type { Priority } from '../../base/priority.ts';
import type { Admission, AdmissionRule } from './admission.ts';

export const TOO_MANY_REQUESTS =
  'this node serves too many requests at the moment (api.inflightRequestsMax)';
const OVER_LIMITS =
  'this node serves too many requests at the moment (api.inflightRequestsMax or api.inflightBytesMax)';
const TOO_MANY_WAITING =
  'too many requests wait for their transactions on this node (api.waitingRequestsMax)';

interface Overflow {
  readonly bodyBytes: number;
}

/** `work` and `wait` return undefined, or the reason why the request is rejected. */
export class AdmissionTicket {
  readonly #admission: Admission;
  readonly #overflowBytes: number;
  #holds: 'slot' | 'overflow' | 'waiting';
  /** The request may have been read in the reserve, although it turns out to be new work. */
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
  received({ mayOverflow }: AdmissionRule): void {
    this.#isInReserve = mayOverflow === true && this.#admission.isOverloaded;
  }

  /** Exchanges an overflow slot for a regular one. Once it has succeeded, it always does. */
  work(priority: Priority): string | undefined {
    if (priority === 'admission' && this.#isInReserve) return OVER_LIMITS;
    if (this.#holds === 'overflow') {
      if (!this.#admission.enter(priority)) return TOO_MANY_REQUESTS;
      this.#exchangeFor('slot');
    }
    this.#isInReserve = false;
    return undefined;
  }

  /** Exchanges the slot for a waiting slot. If none is free, the request keeps its own. */
  wait(): string | undefined {
    if (this.#holds === 'waiting') return undefined;
    if (!this.#admission.enterWaiting()) return TOO_MANY_WAITING;
    this.#exchangeFor('waiting');
    this.#isInReserve = false;
    return undefined;
  }

  /** Call once, at the request's end. `bytes`: its share of the budget of bytes in flight. */
  leave(bytes: number): void {
    this.#admission.releaseBytes(bytes);
    this.#releaseSlot();
  }

  #exchangeFor(kind: 'slot' | 'waiting'): void {
    this.#releaseSlot();
    this.#holds = kind;
  }

  #releaseSlot(): void {
    if (this.#holds === 'slot') this.#admission.leave();
    else if (this.#holds === 'overflow') this.#admission.leaveOverflow(this.#overflowBytes);
    else this.#admission.leaveWaiting();
  }
}
