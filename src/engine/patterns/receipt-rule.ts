// Which calls require a receipt, as proof that a handler has responded (docs/internals/protocol.md §10.7).
// An error envelope or a login page can have any status and body, but has no receipt.

import {
  type BranchProgress,
  defaultsOf,
  isKeySent,
  isListedUrl,
  lastAttempt,
  NEVER_MS,
  stepOptionsOf,
  type Transaction,
} from '../transaction/index.ts';

export function requiresReceipt(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  const progress = state.branches[row];
  const isToProvider = isKeySent(progress?.key);
  if (isToProvider) return false;
  const step = stepOptionsOf(definition, row);
  const ofStep = progress?.details?.requiresReceipt ?? step?.requiresReceipt;
  if (ofStep !== undefined) return ofStep;
  const { extensions } = definition.options;
  if (extensions?.requiresReceipt !== true) return false;
  // A read-only call needs no receipt if its outcome rule checks a field of the body. Nor does it
  // in a transaction of an earlier release, which lacks `hasStepRules`.
  const hasOtherProof = extensions.hasStepRules !== true || step?.outcome?.field !== undefined;
  if (step?.isReadOnly === true && defaultsOf(transaction) !== undefined && hasOtherProof)
    return false;
  return !isListedUrl(extensions.withoutReceipts, definition.branches[row]?.url ?? '');
}

/** Whether the call is a check-back or a read-only action, which may be sent any number of times. */
export function isEffectFree({ definition, state }: Transaction, row: number): boolean {
  const op = definition.branches[row]?.op;
  const step =
    definition.kind === 'typedWorkflow'
      ? state.branches[row]?.details
      : stepOptionsOf(definition, row);
  return op === 'msg' || (op === 'action' && step?.isReadOnly === true);
}

/** Whether the call waits for an operator, because its success had no receipt (execution/receipts.ts). */
export function isParkedCall(progress: BranchProgress): boolean {
  return progress.retryAtMs === NEVER_MS && lastAttempt(progress)?.parkedFor === 'receipt';
}
