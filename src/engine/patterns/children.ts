// Which children a durable workflow has to notify. execution/durable/children.ts notifies them.
//
// Invariants
//   CH1. A child whose function has returned stays `prepared` until its parent commits the step,
//        succeeds or rolls back. So a rollback can still undo it.
//   CH2. A rollback cancels the running children at once, and the others in their steps' turn.
//   CH3. A parent ends only when all its children have. The exception is a force stop.

import type { BranchProgress, Transaction, TransactionState } from '../transaction/index.ts';
import { compensatedRows } from './journal.ts';

/** A parent ends only when all its children have (CH3). */
export function hasOpenJoins({ definition, state }: Transaction): boolean {
  return definition.branches.some(
    ({ op }, row) => op === 'join' && state.branches[row]?.status === 'prepared',
  );
}

/**
 * The joins whose children must be cancelled, if they are `wanted`, or else be made final. `turn`:
 * the compensation that may run now.
 */
export function joinsToNotify(
  transaction: Transaction,
  turn: number | undefined,
): readonly number[] {
  const { definition, state } = transaction;
  const rows: number[] = [];
  let slots = 0;
  for (const [row, stepRow] of compensatedRows(definition).toReversed()) {
    const [join, step] = [state.branches[row], state.branches[stepRow]];
    if (join?.status !== 'prepared' || step === undefined) continue;
    if (row === turn) slots = join.details?.concurrency ?? 1;
    else if (join.wanted && join.details?.concurrency === undefined) slots = 0;
    if (definition.branches[row]?.op !== 'join') continue;
    const isDue = isJoinDue(state, join, step, slots > 0);
    if (join.wanted) slots -= 1;
    if (isDue && join.details?.isTold !== true) rows.push(row);
  }
  return rows;
}

/** A join from an earlier run is its own `step`. */
function isJoinDue(
  { status }: TransactionState,
  join: BranchProgress,
  step: BranchProgress,
  isItsTurn: boolean,
): boolean {
  const hasReturned = step === join || step.details?.report !== undefined;
  if (join.wanted) return !hasReturned || isItsTurn;
  return hasReturned && (step.isCommitted === true || status === 'submitted');
}
