// A restored workflow that fails may have gone further in the old cluster. Those steps are in no
// journal, so its rollback cannot undo them, and its outcome is unknown. That holds after a refusal
// too, because the old cluster may have taken another path, such as a fallback. Likewise, it may
// have had the submit of any other transaction that was still prepared.

import { isRunning, remainingSteps } from '../../patterns/index.ts';
import { isFromOldCluster, type ReadableState } from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { restoredStartOf } from '../keys.ts';

export function withRestoreDoubt(
  stored: ReadableState,
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  const { definition, state } = after;
  const hasFailed = state.status === 'aborting' || state.status === 'failed';
  if (!hasFailed || before === undefined || !isRunning(before.state)) return after;
  if (!mayHaveGoneFurther(stored, after)) return after;
  return { definition, state: { ...state, lineage: { ...state.lineage, mayLackSteps: true } } };
}

/** For a running workflow. Nothing can have followed a sleep that outlasts the old cluster. */
export function mayLackPivot(stored: ReadableState, { definition, state }: Transaction): boolean {
  const branches = state.branches.map((progress, row) =>
    definition.branches[row]?.op === 'sleep' && progress.finishTimeMs === undefined
      ? { ...progress, finishTimeMs: Number.POSITIVE_INFINITY }
      : progress,
  );
  const awake = { definition, state: { ...state, branches } };
  return restoredStartOf(stored, awake, branches.length)?.reachedMs !== undefined;
}

function mayHaveGoneFurther(stored: ReadableState, failed: Transaction): boolean {
  const { type, status, branches } = failed.state;
  if (failed.definition.kind === 'typedWorkflow')
    return mayHaveReached(stored, failed, branches.length) || mayHaveFallenBack(stored, failed);
  // The rollback of a restored saga compensates all its steps.
  if (type === 'saga' && status === 'aborting') return false;
  return isFromOldCluster(stored, failed);
}

function mayHaveReached(stored: ReadableState, workflow: Transaction, row: number): boolean {
  return restoredStartOf(stored, workflow, row)?.reachedMs !== undefined;
}

/**
 * A child that has left steps here may have left none in the old cluster, whose workflow then took a
 * fallback. An operator's check of a later step says nothing about that path.
 */
function mayHaveFallenBack(stored: ReadableState, workflow: Transaction): boolean {
  const { definition, state } = workflow;
  return definition.branches.some(
    ({ op }, row) =>
      op === 'child' &&
      state.branches[row]?.status === 'failed' &&
      mayHaveReached(stored, workflow, row + 1) &&
      remainingSteps(workflow).some((step) => step.row === row),
  );
}

/**
 * Whether steps that only the old cluster took may remain. If the function has failed by itself, it
 * is taken to have repeated those steps before it failed.
 */
export function mayLeaveLostSteps({ state }: Transaction): boolean {
  return state.lineage?.mayLackSteps === true && !/^(failed|refused): /.test(state.rollbackReason);
}
