// Bounds the memory that the leader keeps for workers. Each worker takes one or more slots, by the
// number of names in its poll. A token may take a slot only while it holds fewer slots than remain
// free, so that no token can lock the others out.

import type { Poll } from './types.ts';

export const WORKER_SLOTS_MAX = 10_000;
const NAMES_PER_SLOT = 100;

function slotsOf(poll: Poll | undefined): number {
  if (poll === undefined) return 0;
  return Math.max(1, Math.ceil((poll.workflows.length + poll.barriers.length) / NAMES_PER_SLOT));
}

export class WorkerSlots {
  readonly #byToken = new Map<string, number>();
  #total = 0;

  get count(): number {
    return this.#total;
  }

  /**
   * Replaces the slots of a worker's earlier poll by those of its next poll. Returns false, and
   * changes nothing, if the token would exceed its limit.
   */
  replace(token: string, earlier: Poll | undefined, next: Poll | undefined): boolean {
    const added = slotsOf(next) - slotsOf(earlier);
    if (added === 0) return true;
    const held = (this.#byToken.get(token) ?? 0) + added;
    if (added > 0 && held > WORKER_SLOTS_MAX - this.#total - added) return false;
    this.#total += added;
    if (held === 0) this.#byToken.delete(token);
    else this.#byToken.set(token, held);
    return true;
  }
}
