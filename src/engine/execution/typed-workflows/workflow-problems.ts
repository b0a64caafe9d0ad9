// Keeps a workflow's entry on the list of problems in step with its state.
//
// Invariants
//   PV9. A workflow that fails after a pivot is listed and stored until an operator acknowledges it.
//        The exceptions are its program's cancellation, and its function's failure or a force stop
//        after a stopping point. A workflow that a pivot keeps running after its timeout, its last
//        attempt, an abort or its parent's rollback is listed while it runs. A restored workflow
//        that is ended before it has caught up with the old cluster is listed like a failure.

import {
  awaitsCommit,
  isPivot,
  isRightAfterPivot,
  isRunning,
  lastingEndingOf,
  pivotsOf,
} from '../../patterns/index.ts';
import {
  type MutableState,
  type WorkflowProblem,
  workflowProblemOf,
  writeWorkflowProblem,
} from '../../state/index.ts';
import { type Transaction, withDetails } from '../../transaction/index.ts';
import { ancestorsOf } from './ancestors.ts';
import { type EndingContext, isRetryingPastMaxAttempts } from './endings.ts';
import { mayLeaveLostSteps } from './restore-doubt.ts';
import { isSlice } from './stalled-slices.ts';

type Cause = WorkflowProblem['cause'] | undefined;

function causeOf(workflow: Transaction | undefined): Cause {
  if (workflow === undefined) return undefined;
  if (isRunning(workflow.state)) return delayOf(workflow);
  return workflow.state.status === 'failed' ? failureOf(workflow) : undefined;
}

function failureOf(workflow: Transaction): Cause {
  return interruptionOf(workflow) ?? (mayLeaveLostSteps(workflow) ? 'restore' : undefined);
}

function delayOf(workflow: Transaction): Cause {
  const { lineage } = workflow.state;
  if (lineage?.pendingCause?.startsWith('parent') === true) return 'awaited';
  if (lineage?.hasTimedOut === true) return 'overdue';
  if (lineage?.pendingCause === 'abort') return 'aborted';
  const isRetrying =
    workflow.definition.options.extensions?.isAllOrNothing === true &&
    isRetryingPastMaxAttempts(workflow);
  return isRetrying ? 'retrying' : undefined;
}

function interruptionOf(workflow: Transaction): Cause {
  const { state } = workflow;
  const { interruptedBy, endedBy } = state.lineage ?? {};
  // A slice has no steps of its own, and the workflow of its fan-out fails with it.
  if (isSlice(workflow) && endedBy !== 'abort') return undefined;
  const { hasPassed, hasUncommitted, isInDoubt } = pivotsOf(state);
  if (interruptedBy !== undefined && hasPassed) return interruptedBy;
  const maySkipBooking = hasUncommitted || isInDoubt || isRightAfterPivot(workflow);
  if (state.forced !== undefined) return maySkipBooking ? 'forceStop' : undefined;
  if (endedBy === 'cancel' || endedBy === 'parentCancel') {
    // The cancellation took effect at a child's stopping point, so this workflow may not have run
    // the steps that follow its own pivot.
    const isCutShort = state.branches.some((row) => isPivot(row) && awaitsCommit(state, row));
    return state.lineage?.hasEndedChild === true && isCutShort ? 'failure' : undefined;
  }
  return maySkipBooking || (hasPassed && endedBy !== 'failure') ? endedBy : undefined;
}

/** Suspends the retention when a failure is listed, and resumes it if a late result explains that. */
export function withRetentionOfProblem(
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  if (after.state.status !== 'failed') return after;
  const isListed = failureOf(after) !== undefined;
  if (before?.state.status !== 'failed')
    return isListed ? withDetails(after, { awaitsAcknowledgement: true }) : after;
  return isListed ? after : asAcknowledged(after);
}

export function asAcknowledged(workflow: Transaction): Transaction {
  if (workflow.state.lineage?.awaitsAcknowledgement !== true) return workflow;
  return withDetails(workflow, { awaitsAcknowledgement: undefined });
}

/** Writes only when the cause changes, so a late result does not undo an acknowledgement. */
export function updateWorkflowProblem(
  { state, table, timeMs }: EndingContext & { readonly state: MutableState },
  before: Transaction | undefined,
  after: Transaction,
): void {
  const cause = causeOf(after);
  if (cause === causeOf(before)) return;
  const waiting =
    cause === 'awaited'
      ? ancestorsOf(table, after).findLast(
          (one) => one.state.status === 'aborting' || lastingEndingOf(one) !== undefined,
        )
      : undefined;
  const problem = cause && { cause, sinceMs: timeMs, waitingGid: waiting?.state.gid };
  writeWorkflowProblem(state, after.state.gid, problem);
}

export function deleteWorkflowProblem(state: MutableState, { definition }: Transaction): void {
  const { kind, gid } = definition;
  if (kind === 'typedWorkflow' && workflowProblemOf(state, gid) !== undefined)
    writeWorkflowProblem(state, gid, undefined);
}
