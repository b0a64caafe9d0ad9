// Keeps a workflow's entry on the list of problems in step with its state.
//
// Invariants
//   PV9. A workflow that a timeout or an operator's abort has ended after a pivot is listed, until
//        an operator acknowledges it or its retention ends. A workflow that runs on after its
//        timeout is listed while it runs.

import { hasPassedPivot, isRunning } from '../../patterns/index.ts';
import {
  endedMs,
  type MutableState,
  type WorkflowProblem,
  writeWorkflowProblem,
} from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';

function causeOf(workflow: Transaction | undefined): WorkflowProblem['cause'] | undefined {
  if (workflow?.state.lineage === undefined) return undefined;
  const { state } = workflow;
  const { hasTimedOut, interruptedBy } = workflow.state.lineage;
  if (hasTimedOut === true && isRunning(state)) return 'overdue';
  if (interruptedBy === undefined || state.status !== 'failed') return undefined;
  return hasPassedPivot(state) ? interruptedBy : undefined;
}

/** Writes only when the cause changes, so a late result does not undo an acknowledgement. */
export function updateWorkflowProblem(
  state: MutableState,
  before: Transaction | undefined,
  after: Transaction,
  timeMs: number,
): void {
  const cause = causeOf(after);
  if (cause === causeOf(before)) return;
  const expiresMs =
    cause === 'overdue' ? undefined : endedMs(after.state) + after.definition.retentionMs;
  writeWorkflowProblem(state, after.state.gid, cause && { cause, sinceMs: timeMs, expiresMs });
}

export function deleteWorkflowProblem(state: MutableState, erased: Transaction): void {
  if (causeOf(erased) !== undefined) writeWorkflowProblem(state, erased.state.gid, undefined);
}
