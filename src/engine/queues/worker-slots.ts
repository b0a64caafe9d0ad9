// Bounds the memory that the leader keeps for workers. A token may take a slot only while it holds
// fewer than remain free, so that no token can lock the others out.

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

  /** Replaces a worker's earlier poll by its next. Returns false, and changes nothing, at the limit. */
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
