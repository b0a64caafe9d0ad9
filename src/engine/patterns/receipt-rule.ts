// Which calls require a receipt, as proof that a handler has responded (docs/internals/protocol.md §10.7).
// An error envelope or a login page can have any status and body, but has no receipt.

import { isKeySent, stepOptionsOf, type Transaction } from '../transaction/index.ts';

export function requiresReceipt({ definition, state }: Transaction, row: number): boolean {
  const progress = state.branches[row];
  const isToProvider = isKeySent(progress?.key);
  if (isToProvider) return false;
  return (
    progress?.details?.requiresReceipt ??
    stepOptionsOf(definition, row)?.requiresReceipt ??
    definition.options.extensions?.requiresReceipt ??
    false
  );
}
