// One queue on the leader: its workers, and the items that wait for them. It decides which worker
// gets an item, and which items a worker gets.

import type { WorkType } from './types.ts';
import { type Audience, isSameAudience, type Waiter, WaitList } from './wait-list.ts';
import type { Worker } from './worker.ts';

/** The waiters of one workflow's name, or of one barrier. */
interface WaitingType {
  readonly lists: WaitList[];
  /** When this type was last served, as a count of the items that the queue has handed out. */
  turn: number;
}

/**
 * Rejected workflows need a separate list for each set of workers that they leave out. The number
 * of lists is limited because a poll looks at each list.
 */
const LISTS_PER_TYPE_MAX = 256;

type AudienceTest = (audience: Audience) => boolean;

export class WorkQueue {
  readonly name: string;
  /** The workers by token and worker id, in round-robin order. */
  readonly workers = new Map<string, Worker>();
  readonly #types: Readonly<Record<WorkType['kind'], Map<string, WaitingType>>> = {
    workflow: new Map(),
    checkBack: new Map(),
  };
  /** The lists of the workflows that have lost a run, and are not known to crash workers. */
  readonly #suspects = new Set<WaitList>();
  #waitingCount = 0;
  #listCount = 0;
  #turn = 0;

  constructor(name: string) {
    this.name = name;
  }

  get waitingCount(): number {
    return this.#waitingCount;
  }

  get listCount(): number {
    return this.#listCount;
  }

  get lists(): readonly WaitList[] {
    const { workflow, checkBack } = this.#types;
    return [...workflow.values(), ...checkBack.values()].flatMap(({ lists }) => lists);
  }

  listOf(audience: Audience): WaitList | undefined {
    const type = this.#types[audience.kind].get(audience.name);
    return type?.lists.find((list) => isSameAudience(list.audience, audience));
  }

  mayAddList({ kind, name, rejectedBy }: Audience): boolean {
    const count = this.#types[kind].get(name)?.lists.length ?? 0;
    return rejectedBy === undefined || count < LISTS_PER_TYPE_MAX;
  }

  add(audience: Audience, gid: string, sinceMs: number): Waiter {
    this.#waitingCount += 1;
    return (this.listOf(audience) ?? this.#newList(audience)).add(gid, sinceMs);
  }

  delete(waiter: Waiter): void {
    const { list } = waiter;
    list.delete(waiter);
    this.#waitingCount -= 1;
    if (list.size > 0) return;
    const types = this.#types[list.audience.kind];
    const lists = types.get(list.audience.name)?.lists ?? [];
    lists.splice(lists.indexOf(list), 1);
    this.#listCount -= 1;
    this.#suspects.delete(list);
    if (lists.length === 0) types.delete(list.audience.name);
  }

  /**
   * Picks a worker in round-robin order. A worker that is between two polls gets the item only if
   * no worker with an open poll can take it.
   */
  workerFor(audience: Audience): Worker | undefined {
    if (audience.rejectedBy !== undefined) return this.#newestFor(audience);
    let betweenPolls: Worker | undefined;
    for (const [key, worker] of this.workers) {
      if (worker.free <= 0 || !this.#accepts(worker, audience)) continue;
      if (worker.respond === undefined) {
        betweenPolls ??= worker;
        continue;
      }
      if (this.workers.size > 1 && this.workers.delete(key)) this.workers.set(key, worker);
      return worker;
    }
    return betweenPolls;
  }

  /**
   * Yields the waiters that the worker may take. Their types take turns, so that a single workflow,
   * such as a checkout, does not wait behind a batch of another workflow. The caller must delete
   * each waiter before it asks for the next.
   */
  *waitersFor(worker: Worker, isThrottled: AudienceTest): Generator<Waiter, void, undefined> {
    if (this.#waitingCount === 0) return;
    const { workflow, checkBack } = this.#types;
    const { workflows, barriers } = worker.poll;
    let types = [
      ...barriers.flatMap((name) => checkBack.get(name) ?? []),
      ...workflows.flatMap((name) => workflow.get(name) ?? []),
    ].sort((one, other) => one.turn - other.turn);
    const isWanted: AudienceTest = (one) => this.#accepts(worker, one) && !isThrottled(one);
    while (types.length > 0) {
      const served: WaitingType[] = [];
      for (const type of types) {
        const waiter = oldestOf(type, isWanted);
        if (waiter === undefined) continue;
        this.#turn += 1;
        type.turn = this.#turn;
        served.push(type);
        yield waiter;
      }
      types = served;
    }
  }

  /**
   * A workflow that is known to crash workers (a culprit) waits until the other suspects have been
   * served, because its next crash would delay them again.
   */
  #accepts(worker: Worker, audience: Audience): boolean {
    if (!worker.mayTake(audience) || !worker.load.hasRoomFor(audience)) return false;
    if (audience.isolation !== 'culprit') return true;
    return ![...this.#suspects].some((list) => worker.mayTake(list.audience));
  }

  /** In a deploy, the newest worker is the likeliest to have the new code. */
  #newestFor(audience: Audience): Worker | undefined {
    let newest: Worker | undefined;
    for (const worker of this.workers.values()) {
      const isNewer = worker.serial > (newest?.serial ?? 0);
      if (isNewer && worker.free > 0 && this.#accepts(worker, audience)) newest = worker;
    }
    return newest;
  }

  #newList(audience: Audience): WaitList {
    const types = this.#types[audience.kind];
    // A new type gets the last turn. Otherwise a type that is often emptied and created again would
    // starve the other types.
    const type = types.get(audience.name) ?? { lists: [], turn: this.#turn + 0.5 };
    const list = new WaitList(audience);
    type.lists.push(list);
    if ((audience.isolation ?? 'culprit') !== 'culprit') this.#suspects.add(list);
    types.set(audience.name, type);
    this.#listCount += 1;
    return list;
  }
}

function oldestOf({ lists }: WaitingType, isWanted: AudienceTest): Waiter | undefined {
  let oldest: Waiter | undefined;
  for (const { first, audience } of lists) {
    if (first === undefined || !isWanted(audience)) continue;
    if (oldest === undefined || first.sinceMs < oldest.sinceMs) oldest = first;
  }
  return oldest;
}
