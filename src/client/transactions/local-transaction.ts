// Tracks the outcome of a two-phase message's local database transaction, by observing the branch
// barrier calls that wrap it.
//
// Invariant: the barrier call whose commit decides the message has the first barrier id. That is
// the id that a check-back (the query whether the sender has committed) looks up.

import { FailureError } from '../core/errors.ts';
import { isPromise } from '../core/realms.ts';
import { checkAnsweringBarrier } from '../queues/address.ts';

/**
 * `unseen`: no barrier of this library was called. `refused`: the barrier's handler threw a
 * FailureError, and was rolled back. `unknown`: only a check-back can tell.
 */
export type LocalState = 'unseen' | 'open' | 'committed' | 'refused' | 'unknown';

/** Tracks whether the local database transaction of a two-phase message's sender has committed. */
export class LocalTransaction {
  #state: LocalState = 'unseen';
  #hasOtherCalls = false;
  #isFirstCall = false;
  #checkBack: (() => unknown) | undefined;

  readonly #barrierName: string | undefined;

  /** `barrierName`: of the barrier that answers a check-back through a queue. */
  constructor(barrierName?: string) {
    this.#barrierName = barrierName;
  }

  get state(): LocalState {
    return this.#state;
  }

  /**
   * Whether the branch ran further local transactions, whose effects remain whatever becomes of the
   * message.
   */
  get hasOtherCalls(): boolean {
    return this.#hasOtherCalls;
  }

  /**
   * Whether the current barrier call gets the first barrier id. True once for the call that decides
   * the message, and again for its retry after a failure.
   */
  takeFirstId(): boolean {
    const isFirst = this.#isFirstCall;
    this.#isFirstCall = false;
    return isFirst;
  }

  /**
   * After a failed barrier call: whether any call with the same gid has committed. If none has, the
   * barrier now keeps any from committing, so the message may be aborted.
   */
  async hasOtherCommitted(): Promise<boolean> {
    try {
      await this.#checkBack?.();
      return this.#checkBack !== undefined;
    } catch (error) {
      if (error instanceof FailureError) return false;
      throw error;
    }
  }

  /**
   * Runs a barrier call and tracks its outcome. `transact` must take its barrier id before it
   * yields. `checkBack` is the check-back of the same barrier.
   */
  follow<T>(transact: () => T, checkBack: () => unknown, barrierName?: string): T {
    if (this.#state === 'open' || this.#state === 'committed') {
      this.#hasOtherCalls = true;
      return transact();
    }
    checkAnsweringBarrier(this.#barrierName, barrierName);
    const wasUnknown = this.#state === 'unknown';
    const commit = (): void => {
      this.#state = 'committed';
    };
    const fail = (error: unknown): void => {
      // An earlier call whose commit got no response may still take effect.
      this.#state = error instanceof FailureError && !wasUnknown ? 'refused' : 'unknown';
    };
    this.#state = 'open';
    this.#checkBack = checkBack;
    this.#isFirstCall = true;
    try {
      const result = transact();
      if (isPromise(result)) result.then(commit, fail);
      else commit();
      return result;
    } catch (error) {
      fail(error);
      throw error;
    } finally {
      this.#isFirstCall = false;
    }
  }
}
