// A queue of unique gids that serves the names of their transactions round-robin, and each name in
// FIFO order. So a checkout does not wait behind a batch.

import { GidQueue } from '../../base/unique-queue.ts';

/** Further names share the queue of the transactions without a name. */
export const NAMES_MAX = 32;

export class FairQueue {
  /** The queues that are not empty, in round-robin order. */
  readonly #queues = new Map<string, GidQueue>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(gid: string): boolean {
    for (const queue of this.#queues.values()) if (queue.has(gid)) return true;
    return false;
  }

  /** A gid that is already queued keeps its position. */
  add(gid: string, name = ''): void {
    if (this.has(gid)) return;
    const key = this.#queues.has(name) || this.#queues.size < NAMES_MAX ? name : '';
    const queue = this.#queues.get(key) ?? new GidQueue();
    queue.add(gid);
    this.#queues.set(key, queue);
    this.#size += 1;
  }

  delete(gid: string): void {
    for (const [name, queue] of this.#queues) {
      if (!queue.has(gid)) continue;
      queue.delete(gid);
      this.#size -= 1;
      if (queue.size === 0) this.#queues.delete(name);
      return;
    }
  }

  take(): string | undefined {
    const [next] = this.#queues;
    if (next === undefined) return undefined;
    const [name, queue] = next;
    const gid = queue.take();
    this.#size -= 1;
    this.#queues.delete(name);
    if (queue.size > 0) this.#queues.set(name, queue);
    return gid;
  }
}
