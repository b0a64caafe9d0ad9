// The signals that a workflow has accepted, and that its function has not received.

import { SIGNAL_NUMBER_SEPARATOR, type Transaction } from '../transaction/index.ts';
import { pendingSignals } from './journal.ts';

export interface UntakenSignal {
  readonly name: string;
  readonly count: number;
  /** How many of them a worker has rejected as invalid. */
  readonly rejected: number;
}

export function untakenSignals(transaction: Transaction): readonly UntakenSignal[] {
  const { definition, state } = transaction;
  // The next run has inherited what an earlier one left.
  const isEarlierRun = state.lineage?.runOf !== undefined;
  const pending = new Set(isEarlierRun ? [] : pendingSignals(transaction).map(({ row }) => row));
  const byName = new Map(
    (state.lineage?.rejectedSignals ?? []).map(([name, count]) => [
      name,
      { name, count, rejected: count },
    ]),
  );
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    // A rejection is recorded as an attempt.
    const isRejected = op === 'signal' && state.branches[row]?.attemptCount !== 0;
    if (!isRejected && !pending.has(row)) continue;
    const [name = ''] = branchId.split(SIGNAL_NUMBER_SEPARATOR, 1);
    const { count = 0, rejected = 0 } = byName.get(name) ?? {};
    byName.set(name, { name, count: count + 1, rejected: rejected + Number(isRejected) });
  }
  return [...byName.values()];
}
