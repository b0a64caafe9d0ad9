// Derives a transaction's kind when its definition is created or decoded. The stored format has one
// type for both kinds of workflow, and only the op of the first row tells them apart.
//
// Invariant
//   KD1. A definition's kind is the one that its type and rows give, and a transaction keeps the
//        kind with which it was created.

import type { BranchDefinition, TransactionKind, TransactionType } from './types.ts';

export function kindOf(
  type: TransactionType,
  branches: readonly BranchDefinition[],
): TransactionKind {
  return type === 'workflow' && branches[0]?.op === 'resume' ? 'typedWorkflow' : dtmKindOf(type);
}

/** The kind that a `trans_type` means in dtm's own requests and records. */
export function dtmKindOf(type: TransactionType): TransactionKind {
  return type === 'workflow' ? 'dtmWorkflow' : type;
}
