// Admits uploads so that one address cannot hold all slots with bodies that never arrive
// (Slowloris).

import { networkOf } from '../../base/ip.ts';
import type { Admission } from '../listener/admission.ts';
import { FairShare } from '../listener/fair-share.ts';
import { AdmissionTicket } from '../listener/ticket.ts';
import type { Incoming } from './exchange.ts';
import type { Route } from './route.ts';

export class Uploads {
  readonly admission: Admission;
  /** Uploads in progress. Only the upper half of the slots is tracked: the usual case is cheap. */
  readonly #arriving = new FairShare<Incoming>();

  constructor(admission: Admission) {
    this.admission = admission;
  }

  /** Undefined: refused. Otherwise `arrived` and the ticket's `leave` must follow. */
  enter(route: Route, request: Incoming, address: string): AdmissionTicket | undefined {
    const { admission } = this;
    if (!admission.enter(route.priority)) {
      const [displaced] = this.#arriving.evictableFor(networkOf(address));
      if (displaced === undefined) {
        const bodyBytes = bodyBytesOf(request);
        const overflows = route.mayWait === true && admission.enterOverflow(bodyBytes);
        return overflows ? new AdmissionTicket(admission, { bodyBytes }) : undefined;
      }
      this.#arriving.delete(displaced);
      displaced.socket.destroy();
      admission.enterInsteadOfAnother();
    }
    if (admission.isHalfFull && request.method === 'POST') {
      this.#arriving.add(networkOf(address), request);
    }
    return new AdmissionTicket(admission, 'slot');
  }

  /** The request's body is complete, or never will be. */
  arrived(request: Incoming): void {
    if (this.#arriving.size > 0) this.#arriving.delete(request);
  }
}

function bodyBytesOf({ headers }: Incoming): number {
  return headers['transfer-encoding'] === undefined
    ? Number(headers['content-length'] ?? 0)
    : Number.NaN;
}
