// Pivots: steps that cannot be undone, such as a payout (docs/reference/pivots.md). Every pivot has a key
// record, so the log knows whether it may have been sent (keyed-steps.ts). saga-pivot.ts has
// what differs in a saga.
//
// Invariants
//   PV1. While a pivot may have been sent and has no result, a rollback compensates nothing, in its
//        own transaction or in an ancestor.
//   PV2. A pivot's success commits it and the steps before it. In an ancestor, it commits every
//        step that began before the result of that child.

import type {
  BranchProgress,
  PivotState,
  Transaction,
  TransactionState,
} from '../transaction/index.ts';
import { isPivot, keyedStateOf, type Step, stepsOf } from './step-state.ts';

/** Whether a rollback would undo the step, if it had a compensation (PV2). */
export function isUndoable(step: BranchProgress | undefined): boolean {
  return step?.isCommitted !== true && !isPivot(step);
}

/** Whether the child of this join has reported a pivot that is open or has passed. */
export function hasChildPivot(join: BranchProgress | undefined): boolean {
  return join?.details?.pivot !== undefined;
}

/** The state of a pivot's row, or of a join whose child has pivots. */
function pivotStateOfRow(
  { status }: TransactionState,
  progress: BranchProgress,
): PivotState | undefined {
  if (isPivot(progress)) {
    const { kind } = keyedStateOf(progress);
    if (kind === 'done') return 'passed';
    return kind === 'in_doubt' || (kind === 'never_sent' && status === 'prepared')
      ? 'open'
      : undefined;
  }
  const { details } = progress;
  if (details?.pivot === undefined || details.isInherited === true) return undefined;
  // A child that was stopped by force, or discarded, will never report its pivot's outcome.
  return progress.status === 'prepared' ? details.pivot : 'passed';
}

export function hasRowPassedPivot(state: TransactionState, progress: BranchProgress): boolean {
  return pivotStateOfRow(state, progress) === 'passed';
}

function has(state: TransactionState, wanted: PivotState): boolean {
  return state.branches.some((progress) => pivotStateOfRow(state, progress) === wanted);
}

/** Whether a pivot of the workflow, a descendant or an earlier run has succeeded, or counts as such. */
export function hasPassedPivot(state: TransactionState): boolean {
  return state.lineage?.isPastPivot === true || has(state, 'passed');
}

/** The pivots of a workflow with its descendants and earlier runs, as its parent records them. */
export function pivotStateOf(state: TransactionState): PivotState | undefined {
  if (hasPassedPivot(state)) return 'passed';
  return has(state, 'open') ? 'open' : undefined;
}

/** The pivot, or else the join, whose outcome a rollback must learn first (PV1). */
export function awaitedPivotRow(state: TransactionState): number | undefined {
  if (state.status !== 'aborting') return undefined;
  const isOpen = (progress: BranchProgress): boolean => pivotStateOfRow(state, progress) === 'open';
  const own = state.branches.findIndex((progress) => isPivot(progress) && isOpen(progress));
  const row = own < 0 ? state.branches.findIndex(isOpen) : own;
  return row < 0 ? undefined : row;
}

/** Whether a rollback has begun, and compensates nothing until a pivot has a result (PV1). */
export function isRollbackPending(state: TransactionState): boolean {
  return awaitedPivotRow(state) !== undefined;
}

export interface PivotSummary {
  readonly isInDoubt: boolean;
  readonly hasPassed: boolean;
  /** A pivot has passed, and the function has neither committed nor continued as new since. */
  readonly hasUncommitted: boolean;
}

/** Whether the row's pivot has passed, and the function has not committed since. */
export function awaitsCommit(state: TransactionState, progress: BranchProgress): boolean {
  return pivotStateOfRow(state, progress) === 'passed' && progress.details?.isBeforeCommit !== true;
}

/** The branch ids of such pivots and children, from the row `first` on. */
export function stepsAwaitingCommit(
  { definition, state }: Transaction,
  first: number,
): ReadonlySet<string> {
  const ids = new Set<string>();
  for (let row = first; row < state.branches.length; row += 1) {
    const [branch, progress] = [definition.branches[row], state.branches[row]];
    if (branch && progress && awaitsCommit(state, progress)) ids.add(branch.branchId);
  }
  return ids;
}

/** A child's open pivot always counts, because the child may send it before a rollback reaches it. */
export function pivotsOf(state: TransactionState): PivotSummary {
  return {
    isInDoubt: has({ ...state, status: 'aborting' }, 'open'),
    hasPassed: hasPassedPivot(state),
    hasUncommitted: state.branches.some((progress) => awaitsCommit(state, progress)),
  };
}

/** The state without the pivots of this child and its descendants. */
export function stateBeside(state: TransactionState, childGid: string): TransactionState {
  const branches = state.branches.map((progress) =>
    progress.details?.child === childGid ? { ...progress, details: undefined } : progress,
  );
  return { ...state, branches };
}

/** The pivots other than those of this child and its descendants. Any open pivot is in doubt. */
export function pivotsBeside(state: TransactionState, childGid: string): PivotSummary {
  const others = stateBeside(state, childGid);
  return { ...pivotsOf(others), isInDoubt: has(others, 'open') };
}

export function allPivots(summaries: readonly PivotSummary[]): PivotSummary {
  return {
    isInDoubt: summaries.some(({ isInDoubt }) => isInDoubt),
    hasPassed: summaries.some(({ hasPassed }) => hasPassed),
    hasUncommitted: summaries.some(({ hasUncommitted }) => hasUncommitted),
  };
}

/** How pivots limit a rollback that has begun. Undefined: they do not. */
export function cancellationOf(state: TransactionState): 'pending' | 'too_late' | undefined {
  if (isRollbackPending(state)) return 'pending';
  return hasPassedPivot(state) ? 'too_late' : undefined;
}

/** Commits the steps that a pivot has made final, and withdraws their compensations (PV2). */
export function withPivotsCommitted(transaction: Transaction): Transaction {
  const { definition, state } = transaction;
  if (!has(state, 'passed')) return transaction;
  const lastRow = lastCoveredRow(transaction);
  const steps = stepsOf(transaction).filter(
    (step) => step.row <= lastRow && isCommittable(state, step),
  );
  if (steps.length === 0) return transaction;
  const branches = [...state.branches];
  const change = (row: number, changes: Partial<BranchProgress>): void => {
    const progress = branches[row];
    if (progress !== undefined) branches[row] = { ...progress, ...changes };
  };
  for (const { row, undo } of steps) {
    change(row, { isCommitted: true });
    if ('row' in undo) change(undo.row, { isUndoRequired: false });
  }
  return { definition, state: { ...state, branches } };
}

function lastCoveredRow({ definition, state }: Transaction): number {
  if (state.type === 'saga') return state.branches.length;
  const awaitedChildren = new Set<string>();
  let lastRow = 0;
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    const progress = state.branches[row];
    const isPassed = progress !== undefined && pivotStateOfRow(state, progress) === 'passed';
    if (isPassed && op === 'join') awaitedChildren.add(branchId);
    else if (isPassed || (op === 'result' && awaitedChildren.delete(branchId))) lastRow = row;
  }
  return awaitedChildren.size > 0 ? state.branches.length : lastRow;
}

function isCommittable(
  { status, branches }: TransactionState,
  { state, undo, isCommitted }: Step,
): boolean {
  if (isCommitted || undo.kind === 'read_only') return false;
  if (undo.kind === 'child') {
    const join = branches[undo.row];
    if (join?.status === 'succeed' && hasChildPivot(join)) return true;
    // A child that is still running, or was told to roll back, undoes its own steps.
    return state.kind === 'done' && join?.details?.isTold !== true;
  }
  if (state.kind !== 'in_doubt') return state.kind === 'done';
  // The step ran in parallel with the pivot, and may be the debit that funds it.
  return state.isOpen && status === 'aborting' && 'row' in undo;
}
