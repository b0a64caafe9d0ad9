// Which child workflows a typed workflow has to notify of its outcome.
// execution/typed-workflows/children.ts notifies them. A "join" is the branch row that ties a child
// to its parent, and is open until the child has ended for good.
//
// Invariants
//   CH1. A child whose function has returned stays `prepared` until its parent makes the step final
//        (a commit point), succeeds or rolls back. So a rollback can still undo it.
//   CH2. A rollback cancels the running children at once, and the others when the compensations, in
//        reverse order, reach their steps.
//   CH3. A parent ends only when all its children have. The exception is a force stop.

import type { BranchProgress, Transaction, TransactionState } from '../../transaction/index.ts';
import { compensatedRows } from './journal.ts';
import { pendingCauseForChildren } from './pending-ending.ts';

/** A parent ends only when all its children have (CH3). */
export function hasOpenJoins({ definition, state }: Transaction): boolean {
  return definition.branches.some(
    ({ op }, row) => op === 'join' && state.branches[row]?.status === 'prepared',
  );
}

/**
 * Returns the joins whose children must now be notified: to roll back if the join has
 * `isUndoRequired`, or else that their steps are final. `nextUndo` is the compensation that
 * may run now.
 */
export function joinsToNotify(
  transaction: Transaction,
  nextUndo: number | undefined,
): readonly number[] {
  const { definition, state } = transaction;
  const rows: number[] = [];
  let cancelsLeft = 0;
  for (const [row, stepRow] of compensatedRows(definition).toReversed()) {
    const [join, step] = [state.branches[row], state.branches[stepRow]];
    if (join?.status !== 'prepared' || step === undefined) continue;
    if (row === nextUndo) cancelsLeft = join.details?.concurrency ?? 1;
    else if (join.isUndoRequired && join.details?.concurrency === undefined) cancelsLeft = 0;
    if (definition.branches[row]?.op !== 'join') continue;
    const isDue = isJoinDue(state, join, step, cancelsLeft > 0);
    if (join.isUndoRequired) cancelsLeft -= 1;
    // `isTold`: the child has been notified already.
    if (isDue && join.details?.isTold !== true) rows.push(row);
  }
  return rows;
}

/** The joins of the running children that have not learnt of this workflow's pending ending. */
export function joinsWithoutPendingEnding(transaction: Transaction): readonly number[] {
  const cause = pendingCauseForChildren(transaction);
  if (cause === undefined) return [];
  const { definition, state } = transaction;
  return compensatedRows(definition).flatMap(([row, stepRow]) => {
    const [join, step] = [state.branches[row], state.branches[stepRow]];
    if (definition.branches[row]?.op !== 'join' || join?.status !== 'prepared') return [];
    const isRunning = step !== join && step?.details?.report === undefined;
    return isRunning && join.details?.pendingCause !== cause ? [row] : [];
  });
}

/** `step` is the join itself if the child was started before a continue-as-new. */
function isJoinDue(
  { status }: TransactionState,
  join: BranchProgress,
  step: BranchProgress,
  isNextToUndo: boolean,
): boolean {
  const hasReturned = step === join || step.details?.report !== undefined;
  if (join.isUndoRequired) return !hasReturned || isNextToUndo;
  return hasReturned && (step.isCommitted === true || status === 'submitted');
}
