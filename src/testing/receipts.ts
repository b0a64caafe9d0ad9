// Finds a call that the cluster has stopped sending because its success had no receipt. In
// production it would wait for an operator, so it fails the test.

import {
  type BranchProgress,
  lastAttempt,
  NO_RECEIPT_FIXES,
  NO_RECEIPT_KIND,
  type Transaction,
} from '../engine/transaction/index.ts';

export function missingReceiptIn({ definition, state }: Transaction): string | undefined {
  const row = state.branches.findIndex(isStopped);
  const [branch, progress] = [definition.branches[row], state.branches[row]];
  if (branch === undefined || progress === undefined) return undefined;
  const [url] = branch.url.split('?');
  return `${url} has reported a success without a receipt, for the ${branch.op} of step ${branch.branchId} in ${state.gid}. ${NO_RECEIPT_FIXES} The attempt's error: ${lastAttempt(progress)?.detail}`;
}

/** A pivot without a barrier waits for its resolution instead. */
function isStopped(progress: BranchProgress): boolean {
  const parkedFor = lastAttempt(progress)?.parkedFor;
  const [first] = [...progress.firstAttempts, ...progress.lastAttempts];
  if (parkedFor === 'resolution') return first?.error?.kind === NO_RECEIPT_KIND;
  return parkedFor === 'receipt' && progress.status !== 'succeed';
}
