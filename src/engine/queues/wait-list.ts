// The gids that wait for a worker, oldest first: a doubly linked list, from which any gid can
// leave.

import type { Isolation } from '../patterns/index.ts';
import type { WorkType } from './types.ts';

export interface Waiter {
  readonly gid: string;
  /** Since when the item is due, in cluster time. */
  readonly sinceMs: number;
  readonly list: WaitList;
  previous: Waiter | undefined;
  next: Waiter | undefined;
}

/** The properties of an item that decide which workers may take it. */
export interface Audience extends WorkType {
  readonly queue: string;
  /**
   * How many leading characters the gid shares with the queue's name. A worker's gid prefix is a
   * prefix of that name, so the worker may use the gid if its prefix is no longer than this.
   */
  readonly sharedLength: number;
  /**
   * The name of the workflow that the worker runs. It differs from `name` only for a slice of a
   * fan-out, where `name` is the workflow of the slice's items. The worker must know both.
   */
  readonly workflow: string;
  readonly isolation: Isolation | undefined;
  /**
   * Set during the backoff of a rejected workflow: the serial numbers of the workers to leave out.
   */
  readonly rejectedBy: readonly number[] | undefined;
}

type Needs = WorkType & Partial<Pick<Audience, 'workflow' | 'isolation'>>;

export function audienceOf(queue: string, needs: Needs, gid: string): Audience {
  const { kind, name, workflow = name, isolation } = needs;
  let sharedLength = 0;
  while (sharedLength < queue.length && gid[sharedLength] === queue[sharedLength])
    sharedLength += 1;
  return { queue, kind, name, sharedLength, workflow, isolation, rejectedBy: undefined };
}

export function isSameAudience(one: Audience, other: Audience): boolean {
  return (
    one.sharedLength === other.sharedLength &&
    one.isolation === other.isolation &&
    one.name === other.name &&
    one.workflow === other.workflow &&
    one.kind === other.kind &&
    one.queue === other.queue &&
    one.rejectedBy?.length === other.rejectedBy?.length &&
    one.rejectedBy?.every((worker, at) => worker === other.rejectedBy?.[at]) !== false
  );
}

/** The waiters with one audience, so that no poll has to skip an item that it may not take. */
export class WaitList {
  readonly audience: Audience;
  #first: Waiter | undefined;
  #last: Waiter | undefined;
  /**
   * The first waiter that was added at the end of the list. Any waiters before it are older items
   * that have come back (see `add`).
   */
  #firstAppended: Waiter | undefined;
  #size = 0;

  constructor(audience: Audience) {
    this.audience = audience;
  }

  get size(): number {
    return this.#size;
  }

  get first(): Waiter | undefined {
    return this.#first;
  }

  /** An item that comes back, for example after a lost response, goes before the newer waiters. */
  add(gid: string, sinceMs: number): Waiter {
    const newer = this.#firstAppended;
    const next = newer !== undefined && sinceMs < newer.sinceMs ? newer : undefined;
    const previous = next === undefined ? this.#last : next.previous;
    const waiter: Waiter = { gid, sinceMs, list: this, previous, next };
    this.#link(previous, waiter);
    this.#link(waiter, next);
    this.#firstAppended ??= waiter;
    this.#size += 1;
    return waiter;
  }

  delete(waiter: Waiter): void {
    const { previous, next } = waiter;
    if (waiter === this.#firstAppended) this.#firstAppended = next;
    this.#link(previous, next);
    this.#size -= 1;
  }

  #link(previous: Waiter | undefined, next: Waiter | undefined): void {
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }
}
