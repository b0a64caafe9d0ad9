// What the receipts of barriers prove. BF1 and BF2 rely on a barrier that obeys hints (barrier-hints.ts).
// dtm's barriers ignore hints, and send no receipts. So without a receipt, an operator decides.
//
// Invariants
//   BF1. The refusal of a pivot behind a barrier counts only if no other attempt can still arrive,
//        or a receipt shows that the barrier has stored it. No compensation blocks such an attempt.
//   BF2. Under a reused gid, a step that may have had an effect is compensated only if its service
//        has sent a receipt. Any other barrier could undo the first workflow's step.
//   BF3. A message's local transaction leaves no record of the action that sent the message. If the
//        action has no other record, a barrier skips the compensation, and the step is not undone.

import {
  type BranchProgress,
  EMPTY_RECEIPT,
  keyStateOf,
  lastAttempt,
  MESSAGE_RECEIPT,
  mayHaveTakenEffect,
  NOT_REPEATED,
  type Transaction,
} from '../transaction/index.ts';
import { attemptsOf, finalReceiptOf, hasReceipt } from './barrier-hints.ts';
import { isPivot, mayHaveEffect, stepsOf } from './step-state.ts';

export const UNPROVEN_REFUSAL =
  'was refused, but an earlier attempt may still arrive, and no barrier receipt shows that it will be refused too. Ask its service, and record what happened with "assent txn resolve"';

export const UNPROVEN_COMPENSATION =
  'not sent: the gid was used before, and the service has sent no barrier receipt, so this could undo the earlier workflow. Settle the step by hand, and use "assent txn resolve"';

/** BF1. `isOnlySender`: whoever got the refusal has made, and recorded, all earlier attempts. */
export function isUnprovenRefusal(
  progress: BranchProgress,
  receipt: string | undefined,
  isOnlySender: boolean,
): boolean {
  const { key, attemptCount, unknownCount } = progress;
  if (key?.call.deduplication !== 'barrier' || !isPivot(progress)) return false;
  if ((receipt ?? EMPTY_RECEIPT) !== EMPTY_RECEIPT) return false;
  if (!isOnlySender || key.originMs !== undefined) return true;
  if (keyStateOf(key).kind !== 'sent') return false;
  const unknown = attemptsOf(progress).filter(({ outcome }) => outcome === 'unknown');
  // An attempt with a receipt was answered by the handler itself, so it has ended.
  return (
    attemptCount === 0 ||
    unknown.length < unknownCount ||
    unknown.some((one) => one.receipt === undefined && mayHaveTakenEffect(one))
  );
}

/** BF2: the rows of the compensations that are due, but must not be sent. */
export function unprovenCompensations(transaction: Transaction): readonly number[] {
  const { lineage, branches, status } = transaction.state;
  if (lineage?.sharesBarrierRows !== true) return [];
  const own = stepsOf(transaction).flatMap(({ row, state, undo, isKeyed }) => {
    if ((undo.kind !== 'call' && undo.kind !== 'code') || !undo.isDue || isKeyed) return [];
    return mayHaveEffect(state) && !hasReceipt(branches[row]) ? [undo.row] : [];
  });
  if (status === 'failed') return own;
  return [...own, ...branches.flatMap((progress, row) => (wasHeldEarlier(progress) ? [row] : []))];
}

/** After a continue-as-new, a compensation is without its step, so the earlier verdict stands. */
function wasHeldEarlier(progress: BranchProgress): boolean {
  const { status, details, key } = progress;
  if (status !== 'prepared' || details?.isInherited !== true || key !== undefined) return false;
  return lastAttempt(progress)?.error?.kind === NOT_REPEATED.kind;
}

/** BF3. `receipt` is that of the compensation's success. */
export function skipsWork(action: BranchProgress | undefined, receipt = EMPTY_RECEIPT): boolean {
  const hasUsedBarrier = receipt !== EMPTY_RECEIPT && receipt !== MESSAGE_RECEIPT;
  return hasUsedBarrier && action !== undefined && finalReceiptOf(action) === MESSAGE_RECEIPT;
}
