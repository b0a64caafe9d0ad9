// Admits uploads so that one address cannot hold all slots with bodies that never arrive
// (Slowloris).

import { networkOf } from '../../base/ip.ts';
import type { Priority } from '../../base/priority.ts';
import type { Admission } from '../listener/admission.ts';
import { FairShare } from '../listener/fair-share.ts';
import type { Incoming } from './exchange.ts';

export class Uploads {
  readonly admission: Admission;
  /** Uploads in progress. Only the upper half of the slots is tracked: the usual case is cheap. */
  readonly #arriving = new FairShare<Incoming>();

  constructor(admission: Admission) {
    this.admission = admission;
  }

  /** False: refused. After true, `arrived` and the `leave` of the admission must follow. */
  enter(priority: Priority, request: Incoming, address: string): boolean {
    const { admission } = this;
    if (!admission.enter(priority)) {
      const [displaced] = this.#arriving.richerThan(networkOf(address));
      if (displaced === undefined) return false;
      this.#arriving.delete(displaced);
      displaced.socket.destroy();
      admission.enterInsteadOfAnother();
    }
    if (admission.isHalfFull && request.method === 'POST') {
      this.#arriving.add(networkOf(address), request);
    }
    return true;
  }

  /** Its body is complete, or never will be. */
  arrived(request: Incoming): void {
    if (this.#arriving.size > 0) this.#arriving.delete(request);
  }
}
