// How logs, metrics and traces follow transactions. An observer changes no state.

import type { AppliedEntry } from '../commands/index.ts';
import type { BranchCall } from '../targets/index.ts';
import type { Transaction } from '../transaction/index.ts';
import type { CallEnd } from './branch-call.ts';

/** A call that was sent, as it is reported to operators. */
export interface EndedCall {
  readonly call: BranchCall;
  readonly end: CallEnd;
  readonly attempt: number;
  /** The delay is undefined if the call is not retried automatically. */
  readonly retryInMs: number | undefined;
}

/** All methods are on the hot path, and must not throw. Only the leader calls services. */
export interface TransactionObserver {
  /**
   * Called before the applied Raft entry has any consequence, so that logs show a decision before
   * the calls that it causes.
   */
  beforeApplied?(entry: AppliedEntry): void;
  /** Called after the replica's components have seen the entry. */
  applied?(entry: AppliedEntry): void;
  /** May add headers, such as a trace context. The other methods get the call that it returns. */
  withContext?(call: BranchCall, transaction: Transaction): BranchCall;
  /**
   * The call cannot start, because its target service is paused, down, or at a rate or concurrency
   * limit.
   */
  heldBack?(gid: string, target: string): void;
  callBegan?(call: BranchCall): void;
  callNotSent?(call: BranchCall, reason: string): void;
  callEnded?(ended: EndedCall): void;
}

/** Calls the observers in their order. */
export function combineObservers(
  observers: readonly TransactionObserver[],
): Required<TransactionObserver> {
  return {
    beforeApplied(entry) {
      for (const one of observers) one.beforeApplied?.(entry);
    },
    applied(entry) {
      for (const one of observers) one.applied?.(entry);
    },
    withContext(bare, transaction) {
      let call = bare;
      for (const one of observers) call = one.withContext?.(call, transaction) ?? call;
      return call;
    },
    heldBack(gid, target) {
      for (const one of observers) one.heldBack?.(gid, target);
    },
    callBegan(call) {
      for (const one of observers) one.callBegan?.(call);
    },
    callNotSent(call, reason) {
      for (const one of observers) one.callNotSent?.(call, reason);
    },
    callEnded(ended) {
      for (const one of observers) one.callEnded?.(ended);
    },
  };
}
