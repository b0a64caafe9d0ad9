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
  const collected = slotsBeingCollected(transaction);
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    const progress = state.branches[row];
    // A rejection is recorded as an attempt.
    const isRejected = op === 'signal' && progress?.attemptCount !== 0;
    const isUnread = op === 'signal' && (progress?.details?.isUnread ?? collected.has(branchId));
    if (isRejected || pending.has(row) || isUnread) add(nameOfSlot(branchId), 1, isRejected);
  }
  return [...byName.values()];
}

function nameOfSlot(slot: string): string {
  return slot.split(SIGNAL_NUMBER_SEPARATOR, 1)[0] ?? '';
}

/**
 * The slots whose signals an unfinished closing has collected. Closing a repeatable signal takes
 * the queued signals one wait at a time, and the function gets them only when a wait finds no more.
 */
function slotsBeingCollected({ definition, state }: Transaction): ReadonlySet<string> {
  const slots = new Set<string>();
  const signalled = new Set<string>();
  for (const { op, branchId } of definition.branches) if (op === 'signal') signalled.add(branchId);
  for (const [row, { branchId: slot }] of definition.branches.entries()) {
    const { status, details } = state.branches[row] ?? {};
    if (details?.isClosing !== true) continue;
    if (status === 'succeed') slots.add(slot);
    if (status !== 'failed' || signalled.has(slot)) continue;
    for (const earlier of slots)
      if (nameOfSlot(earlier) === nameOfSlot(slot)) slots.delete(earlier);
  }
  return slots;
}
