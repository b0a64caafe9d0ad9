// Whether a call may already have taken effect, so that an operator cannot safely correct its
// payload: a barrier would skip the corrected call, and the compensation would not match what was
// done. `row` is the index of a branch row (docs/reference/glossary.md).

import type { RepairContext } from '../commands/index.ts';
import { hasAttemptInDoubt, isDelayed, mayHaveEffect, stepsOf } from '../patterns/index.ts';
import { isFromOldCluster } from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';

export function mayHaveTakenEffect(
  stored: Transaction,
  row: number,
  { state, timeMs }: RepairContext,
): boolean {
  const progress = stored.state.branches[row];
  if (progress === undefined || isFromOldCluster(state, stored)) return true;
  if (progress.attemptCount === 0) return mayHaveStarted(stored, row, timeMs);
  // With a `retryLimit`, a retry can start before `retryAtMs`.
  const isInBackoff =
    (progress.retryAtMs ?? 0) > timeMs && stored.definition.options.retryLimit === 0;
  const mayBeRunning = !isInBackoff && stored.state.parked === undefined;
  return mayBeRunning || hasAttemptInDoubt(progress);
}

/** Whether a row without recorded attempts may have been called: calls in flight are not logged. */
function mayHaveStarted(stored: Transaction, row: number, timeMs: number): boolean {
  const { type, status } = stored.state;
  if (type !== 'saga' || status !== 'submitted') return !isDelayed(stored, timeMs);
  return stepsOf(stored).some((step) => step.row === row && mayHaveEffect(step.state));
}
