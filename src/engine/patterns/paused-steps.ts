// Which calls a pause rule holds back (docs/operations/pause.md).
//
// Invariant
//   PU1. A pause holds back only forward steps that cannot have taken effect. A call that may have
//        is retried to its outcome, before its idempotency key expires.

import { type BranchProgress, isStartRow, type Transaction } from '../transaction/index.ts';
import { hasAttemptInDoubt } from './step-state.ts';
import { isRunning } from './typed-workflows/journal.ts';

/** Whether it is of a kind that a rule pauses. */
export function isPausable({ definition: { kind } }: Transaction): boolean {
  return kind === 'saga' || kind === 'msg' || kind === 'typedWorkflow';
}

/** Whether it can be paused, and begins steps in its present status. */
export function isGoingForward(transaction: Transaction): boolean {
  const { definition, state } = transaction;
  if (definition.kind === 'typedWorkflow') return isRunning(state);
  return state.status === 'submitted' && isPausable(transaction);
}

function mayBeSent(progress: BranchProgress): boolean {
  return progress.key === undefined
    ? hasAttemptInDoubt(progress)
    : progress.key.sinceMs !== undefined;
}

/** Whether the row is a forward step without a result. */
export function isOpenStep(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  if (definition.branches[row]?.op !== 'action' || isStartRow(definition, row)) return false;
  return state.branches[row]?.status === 'prepared' && isGoingForward(transaction);
}

/** Whether a pause may hold the row back (PU1). */
export function isUnsentStep(transaction: Transaction, row: number): boolean {
  const progress = transaction.state.branches[row];
  return progress !== undefined && isOpenStep(transaction, row) && !mayBeSent(progress);
}

/** Whether the row waits in the queue of a pause rule. */
export function isPausedStep(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  if (state.lineage?.pause === undefined || !isUnsentStep(transaction, row)) return false;
  return definition.kind !== 'typedWorkflow' || state.branches[row]?.details?.paused !== undefined;
}
