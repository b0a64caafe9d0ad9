// Keeps a workflow's entry on the list of problems in step with its state.
//
// Invariants
//   PV9. A workflow that fails after a pivot is listed, until an operator acknowledges it or its
//        retention ends. The exceptions are its program's cancellation, and any cause but a timeout
//        or an abort once the function has committed. A workflow that a pivot keeps running after
//        its ending is listed while it runs.

import { hasPassedPivot, isRunning, pivotsOf } from '../../patterns/index.ts';
import {
  endedMs,
  type MutableState,
  type WorkflowProblem,
  workflowProblemOf,
  writeWorkflowProblem,
} from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { ancestorsOf } from './ancestors.ts';
import { type EndingContext, isRetryingPastMaxAttempts } from './endings.ts';
import { isSlice } from './stalled-slices.ts';

type Cause = WorkflowProblem['cause'] | undefined;

function causeOf(workflow: Transaction | undefined): Cause {
  if (workflow === undefined) return undefined;
  if (isRunning(workflow.state)) return delayOf(workflow);
  return workflow.state.status === 'failed' ? interruptionOf(workflow) : undefined;
}

function delayOf(workflow: Transaction): Cause {
  const { lineage } = workflow.state;
  if (lineage?.pendingCause === 'parentRollback') return 'awaited';
  if (lineage?.hasTimedOut === true) return 'overdue';
  const isRetrying =
    workflow.definition.options.extensions?.isAllOrNothing === true &&
    isRetryingPastMaxAttempts(workflow);
  return isRetrying ? 'retrying' : undefined;
}

function interruptionOf(workflow: Transaction): Cause {
  const { state } = workflow;
  const { interruptedBy, endedBy } = state.lineage ?? {};
  if (interruptedBy !== undefined && hasPassedPivot(state)) return interruptedBy;
  // A slice has no steps of its own, and the workflow of its fan-out fails with it.
  if (isSlice(workflow)) return undefined;
  const { hasUncommitted, isInDoubt } = pivotsOf(state);
  if (!hasUncommitted && !isInDoubt) return undefined;
  if (state.forced !== undefined) return 'forceStop';
  return endedBy === 'cancel' || endedBy === 'parentCancel' ? undefined : endedBy;
}

/** Writes only when the cause changes, so a late result does not undo an acknowledgement. */
export function updateWorkflowProblem(
  { state, table, timeMs }: EndingContext & { readonly state: MutableState },
  before: Transaction | undefined,
  after: Transaction,
): void {
  const cause = causeOf(after);
  if (cause === causeOf(before)) return;
  const { gid } = after.state;
  if (cause === undefined) {
    writeWorkflowProblem(state, gid, undefined);
    return;
  }
  const isOver = !isRunning(after.state);
  const waiting =
    cause === 'awaited'
      ? ancestorsOf(table, after).findLast((one) => one.state.status === 'aborting')
      : undefined;
  writeWorkflowProblem(state, gid, {
    cause,
    sinceMs: timeMs,
    expiresMs: isOver ? endedMs(after.state) + after.definition.retentionMs : undefined,
    waitingGid: waiting?.state.gid,
  });
}

export function deleteWorkflowProblem(state: MutableState, { definition }: Transaction): void {
  const { kind, gid } = definition;
  if (kind === 'typedWorkflow' && workflowProblemOf(state, gid) !== undefined)
    writeWorkflowProblem(state, gid, undefined);
}
