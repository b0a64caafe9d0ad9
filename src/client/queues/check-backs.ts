// Answers the check-backs that a worker gets through its queue.
//
// Invariant
//   WP4. Only the barrier with the check-back's name answers it, and only that barrier's refusal
//        is "not committed", which is final.

import { MSG_BRANCH, MSG_OP } from '../barrier/rules.ts';
import { type Branch, branchFromQuery } from '../branches/branch.ts';
import type { Context } from '../context.ts';
import { invalidOption } from '../core/arguments.ts';
import { OngoingError, refusalIn, UsageError } from '../core/errors.ts';
import { type NamedBarrier, nameOfBarrier } from './address.ts';
import type { Consumer } from './poller.ts';
import type { Reply, WorkItem } from './wire.ts';

/** Each holds a connection of the application's pool, for up to a second. */
const CONCURRENCY = 4;
/** A query on a dead connection may never end, and would take its room for ever. */
const TIMEOUT_MS = 30_000;
const BARRIERS_MAX = 100;

/** A barrier of any kind that has the option `name`. */
export interface CheckBackBarrier extends NamedBarrier {
  queryPrepared(branch: Branch): void | Promise<void>;
}

export function barriersByName(barriers: unknown): ReadonlyMap<string, CheckBackBarrier> {
  if (!Array.isArray(barriers) || barriers.length > BARRIERS_MAX || !barriers.every(isBarrier))
    throw new UsageError(`barriers must be a list of at most ${BARRIERS_MAX} barriers`);
  const byName = new Map<string, CheckBackBarrier>();
  for (const barrier of barriers) {
    const name = nameOfBarrier(barrier);
    if (byName.has(name)) throw new UsageError(`two barriers are named ${name}`);
    byName.set(name, barrier);
  }
  return byName;
}

export function isBarrier(value: unknown): value is CheckBackBarrier {
  return typeof (value as Partial<CheckBackBarrier> | null)?.queryPrepared === 'function';
}

export class CheckBacks implements Consumer {
  readonly kind = 'check-backs';
  readonly names: readonly string[];
  readonly #context: Context;
  readonly #barriers: ReadonlyMap<string, CheckBackBarrier>;
  #runningCount = 0;

  constructor(context: Context, barriers: ReadonlyMap<string, CheckBackBarrier>) {
    this.#context = context;
    this.#barriers = barriers;
    this.names = [...barriers.keys()];
  }

  room(): number {
    return CONCURRENCY - this.#runningCount;
  }

  async serve({ gid, barrier: name = '', barrier_age: age = 0 }: WorkItem): Promise<Reply> {
    const barrier = this.#barriers.get(name);
    if (barrier === undefined) throw invalidOption('a check-back', 'for a known barrier', name);
    if (this.room() <= 0) throw new OngoingError('this worker is full');
    const query = { gid, trans_type: 'msg', branch_id: MSG_BRANCH, op: MSG_OP };
    const branch = branchFromQuery({ ...query, barrier_age: String(age) });
    this.#runningCount += 1;
    try {
      await this.#ask(barrier, branch);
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

  #ask(barrier: CheckBackBarrier, branch: Branch): Promise<void> {
    const { clock } = this.#context;
    return new Promise((resolve, reject) => {
      const silence = `the barrier ${nameOfBarrier(barrier)} has not answered within ${TIMEOUT_MS / 1_000} s`;
      const cancel = clock.after(TIMEOUT_MS, () => reject(new Error(silence)), 'timeout');
      void clock
        .working(async () => await barrier.queryPrepared(branch))
        .then(resolve, reject)
        .finally(cancel);
    });
  }
}
