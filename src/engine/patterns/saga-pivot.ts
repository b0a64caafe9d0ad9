// The pivot of a saga (pivots.ts). Only its first counts, because nothing after it is rolled back.
//
// Invariants
//   PV3. A saga decides to roll back only while its pivot is refused or was never sent. While that
//        is in doubt, the saga stays `submitted`, and the rollback is pending in the pivot's row.
//   PV4. After the pivot's success, no step fails for good. A refusal is retried like an error.

import {
  type BranchProgress,
  lastAttempt,
  REASON_BYTES_MAX,
  type Transaction,
  type TransactionInput,
  truncateText,
} from '../transaction/index.ts';
import { graphOf, reachableFrom, stepOfRow, successorsOf } from './saga-view.ts';
import { isPivot, keyedStateOf, mayHaveEffect, type StepState } from './step-state.ts';

const REFUSED_RETRY_MS_MAX = 60 * 60_000;

export interface SagaPivot {
  readonly row: number;
  readonly state: StepState;
  readonly pendingRollback: string | undefined;
}

export function sagaPivotOf({ definition, state }: Transaction): SagaPivot | undefined {
  if (definition.options.extensions?.steps === undefined) return undefined;
  const row = state.branches.findIndex(isPivot);
  const progress = state.branches[row];
  return (
    progress && {
      row,
      state: keyedStateOf(progress),
      pendingRollback: progress.details?.pendingRollback,
    }
  );
}

/** Whether the pivot has deferred a rollback, or forbids any (PV3). Undefined: neither. */
export function sagaCancellationOf(transaction: Transaction): 'pending' | 'too_late' | undefined {
  const pivot = sagaPivotOf(transaction);
  if (pivot?.state.kind === 'done') return 'too_late';
  return pivot?.state.kind === 'in_doubt' && pivot.pendingRollback !== undefined
    ? 'pending'
    : undefined;
}

/** Whether a timeout or a retry limit has nothing left to decide. */
export function ignoresLimits(transaction: Transaction): boolean {
  return sagaCancellationOf(transaction) !== undefined;
}

/** Whether a refusal of the row would be retried, now or once the pivot has succeeded (PV4). */
export function isPastPivot(transaction: Transaction, row: number): boolean {
  const pivot = sagaPivotOf(transaction);
  if (pivot?.state.kind !== 'in_doubt') return pivot?.state.kind === 'done';
  const { successors } = graphOf(transaction.definition);
  return row !== pivot.row && reachableFrom(stepOfRow(pivot.row), successors).has(stepOfRow(row));
}

/** The saga after a rollback that its pivot defers or forbids (PV3). Undefined: it may begin. */
export function withRollbackDeferred(
  transaction: Transaction,
  reason: string,
  timeMs: number,
): Transaction | undefined {
  const { definition, state } = transaction;
  const pivot = sagaPivotOf(transaction);
  if (pivot === undefined || !mayHaveEffect(pivot.state)) return undefined;
  if (ignoresLimits(transaction)) return transaction;
  const details = { pendingRollback: truncateText(reason, REASON_BYTES_MAX) };
  const branches = state.branches.map((progress, row) =>
    row === pivot.row ? { ...progress, details } : progress,
  );
  return { definition, state: { ...state, updateTimeMs: timeMs, branches } };
}

/**
 * Reopens the steps that were refused after the pivot's success (PV4). This runs before a refusal
 * is stored, unless the refusal came before the result of a restored pivot.
 */
export function withRefusalsRetried(transaction: Transaction, timeMs: number): Transaction {
  const { definition, state } = transaction;
  const isRefused = ({ status }: BranchProgress): boolean => status === 'failed';
  if (sagaCancellationOf(transaction) !== 'too_late' || !state.branches.some(isRefused))
    return transaction;
  const capMs = Math.max(REFUSED_RETRY_MS_MAX, definition.baseIntervalMs);
  const branches = state.branches.map((progress): BranchProgress => {
    if (!isRefused(progress)) return progress;
    const intervalMs = Math.min(2 * progress.intervalMs, capMs);
    const { key } = progress;
    // The provider's decision is final, so an operator takes over (payments.ts).
    const rejection = "after the saga's pivot";
    return {
      ...progress,
      ...(key?.payment && { key: { ...key, payment: { ...key.payment, rejection } } }),
      status: 'prepared',
      finishTimeMs: undefined,
      intervalMs,
      retryAtMs: timeMs + intervalMs,
    };
  });
  return { definition, state: { ...state, branches } };
}

/** Why the saga could not honour its pivots, or undefined. */
export function pivotProblem(
  { steps = [], options }: TransactionInput,
  predecessors: readonly (readonly number[])[],
): string | undefined {
  const pivots = (options.extensions?.steps ?? []).flatMap((step, at) =>
    step.isPivot ? [at] : [],
  );
  const [first] = pivots;
  if (first === undefined) return undefined;
  const invalid = pivots.find((at) => steps[at]?.compensate !== '' || steps[at].action === '');
  if (invalid !== undefined)
    return `steps[${invalid}] is a pivot, so it needs an action, and cannot have a compensation`;
  const before = reachableFrom(first, predecessors);
  const after = reachableFrom(first, successorsOf(predecessors));
  const early = pivots.find((at) => before.has(at));
  if (early !== undefined)
    return `steps[${early}] is a pivot that runs before the pivot steps[${first}]; list them in that order`;
  const beside = steps.findIndex((_, at) => at !== first && !before.has(at) && !after.has(at));
  return beside < 0
    ? undefined
    : `steps[${beside}] would run beside the pivot steps[${first}]; let orders put it before or after`;
}

/** The repairs of a step that a saga can neither complete nor give up. */
export const REFUSED_PAST_PIVOT =
  'Its barrier refuses it for good if it was compensated before, as by the cluster before a restore. In that case, check which of the other steps still stand, do the missing work by hand, and run "assent txn resolve" with --outcome succeeded. Otherwise "assent txn force-stop" ends the saga as it is';

export function isRefusedPastPivot(transaction: Transaction, row: number | undefined): boolean {
  const progress = transaction.state.branches[row ?? -1];
  if (transaction.definition.kind !== 'saga' || progress === undefined) return false;
  return (
    lastAttempt(progress)?.outcome === 'failure' && sagaPivotOf(transaction)?.state.kind === 'done'
  );
}
