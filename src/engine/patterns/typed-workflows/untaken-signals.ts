// The signals that a workflow has accepted, and that its function has not received.

import { SIGNAL_NUMBER_SEPARATOR, type Transaction } from '../../transaction/index.ts';
import { pendingSignals } from './journal.ts';

export interface UntakenSignal {
  readonly name: string;
  readonly count: number;
  /** How many of them a worker has rejected as invalid. */
  readonly rejected: number;
}

/** Without `countsQueued`, only the signals that no later wait can take. */
export function untakenSignals(
  transaction: Transaction,
  countsQueued = true,
): readonly UntakenSignal[] {
  const { definition, state } = transaction;
  const { runOf, rejectedSignals = [], unreadSignals = [] } = state.lineage ?? {};
  // The next run has inherited what an earlier one left.
  const queued = countsQueued && runOf === undefined ? pendingSignals(transaction) : [];
  const pending = new Set(queued.map(({ row }) => row));
  const byName = new Map<string, UntakenSignal>();
  const add = (name: string, added: number, isRejected: boolean): void => {
    const { count = 0, rejected = 0 } = byName.get(name) ?? {};
    byName.set(name, { name, count: count + added, rejected: rejected + (isRejected ? added : 0) });
  };
  for (const [name, count] of rejectedSignals) add(name, count, true);
  for (const [name, count] of unreadSignals) add(name, count, false);
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    const progress = state.branches[row];
    // A rejection is recorded as an attempt.
    const isRejected = op === 'signal' && progress?.attemptCount !== 0;
    if (isRejected || pending.has(row) || progress?.details?.isUnread === true)
      add(branchId.split(SIGNAL_NUMBER_SEPARATOR, 1)[0] ?? '', 1, isRejected);
  }
  return [...byName.values()];
}
