// Answers the check-backs that a worker gets through its queue.
//
// Invariant
//   WP4. Only the database with the check-back's id answers it, and only its barrier's refusal is
//        "not committed", which is final.

import { MSG_BRANCH, MSG_OP } from '../barrier/rules.ts';
import { type Branch, branchFromQuery } from '../branches/branch.ts';
import type { Context } from '../context.ts';
import { invalidOption } from '../core/arguments.ts';
import { messageOf, OngoingError, refusalIn, UsageError } from '../core/errors.ts';
import { addressOfDatabase } from './address.ts';
import type { Consumer } from './poller.ts';
import type { Reply, WorkItem } from './wire.ts';

/** Each holds a connection of the application's pool, for up to a second. */
const CONCURRENCY = 4;
/** A query on a dead connection may never end, and would take its room for ever. */
const TIMEOUT_MS = 30_000;
const READ_TIMEOUT_MS = 5_000;
const BARRIERS_MAX = 100;
/** An operator may have given a cloned database a new id. */
const REREAD_MS = 60_000;

/** A barrier of any kind. */
export interface CheckBackBarrier {
  databaseId(): string | Promise<string>;
  queryPrepared(branch: Branch): void | Promise<void>;
}

export function checkBarriers(barriers: unknown): readonly CheckBackBarrier[] {
  if (!Array.isArray(barriers) || barriers.length > BARRIERS_MAX || !barriers.every(isBarrier))
    throw new UsageError(`barriers must be a list of at most ${BARRIERS_MAX} barriers`);
  return barriers;
}

export function isBarrier(value: unknown): value is CheckBackBarrier {
  const { queryPrepared, databaseId } = Object(value) as Partial<CheckBackBarrier>;
  return typeof queryPrepared === 'function' && typeof databaseId === 'function';
}

export class CheckBacks implements Consumer {
  readonly kind = 'check-backs';
  readonly #context: Context;
  readonly #barriers: readonly CheckBackBarrier[];
  readonly #ids = new Map<CheckBackBarrier, string>();
  #rereadMs = Number.NEGATIVE_INFINITY;
  #runningCount = 0;

  constructor(context: Context, barriers: readonly CheckBackBarrier[]) {
    this.#context = context;
    this.#barriers = barriers;
  }

  get names(): readonly string[] {
    return [...this.#ids.values()].map(addressOfDatabase);
  }

  /** A database that is down does not keep the others' check-backs from being answered. */
  async beforePoll(): Promise<void> {
    const nowMs = this.#context.clock.nowMs();
    const isDue = nowMs >= this.#rereadMs;
    if (isDue) this.#rereadMs = nowMs + REREAD_MS;
    const unread = this.#barriers.filter((barrier) => isDue || !this.#ids.has(barrier));
    const results = await Promise.allSettled(
      unread.map((barrier) =>
        this.#bounded(
          async () => this.#ids.set(barrier, await barrier.databaseId()),
          READ_TIMEOUT_MS,
        ),
      ),
    );
    const cause: unknown = results.find((result) => result.status === 'rejected')?.reason;
    if (cause === undefined) return;
    const error = new Error(`a barrier's database id cannot be read: ${messageOf(cause)}`, {
      cause,
    });
    if (this.#ids.size === 0) throw error;
    if (isDue) this.#context.onHiddenError(error, 'poll for check-backs');
  }

  room(): number {
    return CONCURRENCY - this.#runningCount;
  }

  async serve({ gid, barrier: address, barrier_age: age = 0 }: WorkItem): Promise<Reply> {
    const found = [...this.#ids].find(([, id]) => addressOfDatabase(id) === address);
    if (found === undefined) throw invalidOption('a check-back', 'for a known database', address);
    const [barrier, databaseId] = found;
    if (this.room() <= 0) throw new OngoingError('this worker is full');
    const query = { gid, trans_type: 'msg', branch_id: MSG_BRANCH, op: MSG_OP };
    const branch = branchFromQuery({ ...query, barrier_age: String(age), barrier_db: databaseId });
    this.#runningCount += 1;
    try {
      await this.#bounded(async () => await barrier.queryPrepared(branch), TIMEOUT_MS);
      return { outcome: 'committed' };
    } catch (error) {
      if (refusalIn(error) !== undefined) return { outcome: 'not_committed' };
      if (!(error instanceof OngoingError))
        this.#context.onHiddenError(error, `check-back of ${gid}`);
      throw error;
    } finally {
      this.#runningCount -= 1;
    }
  }

  #bounded<T>(work: () => Promise<T>, timeoutMs: number): Promise<T> {
    const { clock } = this.#context;
    return new Promise((resolve, reject) => {
      const silence = `the barrier has not answered within ${timeoutMs / 1_000} s`;
      const cancel = clock.after(timeoutMs, () => reject(new Error(silence)), 'timeout');
      void clock.working(work).then(resolve, reject).finally(cancel);
    });
  }
}
