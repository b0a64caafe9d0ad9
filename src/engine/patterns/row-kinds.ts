// Tells the kinds of branch rows apart.

import type { BranchOp, Transaction } from '../transaction/index.ts';
import { CALLBACK_ROW } from './attempts.ts';

/** Whether it is a typed ("durable") workflow, as opposed to a dtm-style one or another type. */
export function isDurable({ definition }: Pick<Transaction, 'definition'>): boolean {
  return definition.branches[CALLBACK_ROW]?.op === 'resume';
}

export function isCompensation(op: BranchOp | undefined): boolean {
  return op === 'compensate' || op === 'rollback';
}

/** Whether the row is a step with a side effect. A commit point makes that effect final. */
export function isStep(op: BranchOp | undefined): boolean {
  return op === 'action' || op === 'child';
}

export function isTimer(op: BranchOp | undefined): boolean {
  return op === 'sleep' || op === 'wait';
}
