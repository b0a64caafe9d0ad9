// Tells the kinds of branch rows apart.

import type { BranchOp } from '../transaction/index.ts';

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
