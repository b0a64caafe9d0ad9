// Decides when a client that waits with `wait_result` gets "not finished" (docs/internals/protocol.md §5.4):
// a recorded call has ended without a final result, and nothing is due within 500 ms, which covers
// the quick retries of `retry_limit`.
//
// Any node can decide this, by asking the transaction's pattern (saga, TCC, …) what a leader that
// knew only the log would do next. A call in flight is not in the log, so it looks due, and the
// client keeps waiting. A client never waits for a delayed message, or for an operator. But the
// client of a typed workflow waits until the workflow ends.

import { blocksTransaction } from '../descriptions/index.ts';
import { createPatterns, isDelayed, type UncommittedProgress } from '../patterns/index.ts';
import { type Attempt, awaitsOperator, type Transaction } from '../transaction/index.ts';

const PATTERNS = createPatterns();

const IDLE_MS_MIN = 500;

/**
 * No uncommitted results: the client waits for what is recorded, not for what an earlier leader may
 * have called.
 */
const COMMITTED_ONLY: UncommittedProgress = {
  drivenSinceAccepted: true,
  started: new Set(),
  inflight: new Set(),
  uncommittedResults: new Map(),
  commitEachResult: false,
};

export function isNotFinishedButIdle(transaction: Transaction, nowMs: number): boolean {
  const { kind } = transaction.definition;
  const { status, branches } = transaction.state;
  if (status === 'succeed' || status === 'failed' || kind === 'typedWorkflow') {
    return false;
  }
  if (isDelayed(transaction, nowMs) || awaitsOperator(transaction.state)) {
    return true;
  }
  const endedWithoutResult = branches.some(
    (progress) => progress.status === 'prepared' && progress.attemptCount > 0,
  );
  const pattern = PATTERNS[kind];
  if (!endedWithoutResult || pattern === undefined) {
    return false;
  }
  const actions = pattern.next(transaction, nowMs, COMMITTED_ONLY);
  const { call, record, waitUntilMs } = actions;
  if (call.length > 0 || record !== undefined) return false;
  return waitUntilMs === undefined || waitUntilMs - nowMs > IDLE_MS_MIN;
}

/** Why a transaction is unfinished, as far as its state shows. This determines the response. */
export type UnfinishedReason =
  /** A message with a delay is accepted, and is sent later (docs/internals/protocol.md §12.21). */
  | { readonly kind: 'delayed' }
  /** The outcome of the last call to a branch that blocks the transaction. */
  | {
      readonly kind: 'failure' | 'ongoing' | 'unknown';
      readonly url: string;
      readonly detail: string;
      readonly error?: Attempt['error'];
    }
  /** No call has ended without success. */
  | { readonly kind: 'running' };

export function unfinishedReasonOf(transaction: Transaction): UnfinishedReason {
  if (isDelayed(transaction)) {
    return { kind: 'delayed' };
  }
  const { definition, state } = transaction;
  let latest: Attempt | undefined;
  let url = '';
  for (const [row, progress] of state.branches.entries()) {
    const branch = definition.branches[row];
    const last = progress.lastAttempts.at(-1) ?? progress.firstAttempts.at(-1);
    if (last === undefined || !blocksTransaction(state.status, branch, progress)) {
      continue;
    }
    if (latest === undefined || last.atMs >= latest.atMs) {
      latest = last;
      url = branch?.url ?? '';
    }
  }
  return latest === undefined || latest.outcome === 'success'
    ? { kind: 'running' }
    : { kind: latest.outcome, url, detail: latest.detail, error: latest.error };
}
