// Finds a branch that an earlier attempt at a TCC or XA transaction has registered, and that the
// current one may not want. A commit would confirm it, even if its try has not run.
//
// Only clients that send `branch_count` are checked, and only ids in the SDKs' form: two digits for
// each level (docs/internals/protocol.md §5.2.7).

import type { Transaction, TransactionInput } from '../transaction/index.ts';

function numberedIds(
  { type, branchCount }: TransactionInput,
  { definition }: Transaction,
): string[] {
  if (branchCount === undefined || type !== definition.type) return [];
  return definition.branches.map(({ branchId }) => branchId).filter((id) => /^(\d\d)+$/.test(id));
}

/** A nested branch: the initiator cannot tell whether its service makes it again. */
export function leftoverAtPrepare(
  input: TransactionInput,
  stored: Transaction,
): string | undefined {
  return numberedIds(input, stored).find((id) => id.length > 2);
}

/** A branch after the last one that the initiator has called. */
export function leftoverAtSubmit(input: TransactionInput, stored: Transaction): string | undefined {
  const { branchCount = 0 } = input;
  return numberedIds(input, stored).find((id) => Number(id.slice(0, 2)) > branchCount);
}
