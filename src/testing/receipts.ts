// Finds a call that the cluster has stopped sending because its successes had no receipt. In
// production it would wait for an operator, so it fails the test.

import { isLeftToOperator } from '../engine/descriptions/index.ts';
import { isParkedCall } from '../engine/patterns/index.ts';
import {
  type BranchProgress,
  defaultsOf,
  lastAttempt,
  NO_RECEIPT_FIXES,
  NO_RECEIPT_KIND,
  type Transaction,
} from '../engine/transaction/index.ts';
import { NO_RECEIPT_ATTEMPTS_MAX } from '../shared/responses/receipts.ts';

export function missingReceiptIn(transaction: Transaction): string | undefined {
  if (defaultsOf(transaction) === undefined) return undefined;
  const { definition, state } = transaction;
  const branch = definition.branches[state.branches.findIndex(isStopped)];
  if (branch === undefined) return undefined;
  const [url] = branch.url.split('?');
  return `${url} has reported a success without a receipt, for the ${branch.op} of step ${branch.branchId} in ${state.gid}. ${NO_RECEIPT_FIXES}`;
}

/** A pivot without a barrier is sent only once, and a step's attempts may end where it would park. */
function isStopped(progress: BranchProgress): boolean {
  if (isParkedCall(progress)) return true;
  const attempts = [...progress.firstAttempts, ...progress.lastAttempts];
  const unproven = attempts.filter(({ error }) => error?.kind === NO_RECEIPT_KIND);
  if (progress.status === 'failed' && unproven.length >= NO_RECEIPT_ATTEMPTS_MAX) return true;
  const [first] = attempts;
  const last = lastAttempt(progress);
  return first?.error?.kind === NO_RECEIPT_KIND && last !== undefined && isLeftToOperator(last);
}
