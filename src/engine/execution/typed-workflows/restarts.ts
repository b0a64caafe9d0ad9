// What clients' requests must know of restarts (repairs/typed-workflows/restart.ts).

import { isCancelled } from '../../descriptions/index.ts';
import { hasPassedPivot } from '../../patterns/index.ts';
import { gidProblem, rememberedIn, tombstoneIn } from '../../state/index.ts';
import {
  type EndingCause,
  isRollback,
  restartedAs,
  successorGidOf,
  type Transaction,
  withDetails,
} from '../../transaction/index.ts';
import { load, type OperationContext } from '../creation.ts';

const CANCELLATIONS: readonly (EndingCause | undefined)[] = ['cancel', 'tryCancel'];

/** The transaction with the gid, or its newest successor that is still stored. */
export function loadLatest(context: OperationContext, gid: string): Transaction | undefined {
  const stored = load(context, gid);
  const isRestarted =
    stored === undefined
      ? gidProblem(gid) === undefined && rememberedIn(tombstoneIn(context.state, gid))?.isRestarted
      : restartedAs(stored) !== undefined;
  return (isRestarted === true ? loadLatest(context, successorGidOf(gid)) : undefined) ?? stored;
}

/** Whether its program has cancelled it, even if something else has caused the rollback. */
export function isCancelledByProgram(workflow: Transaction): boolean {
  const { endedBy, hasIgnoredCancellation } = workflow.state.lineage ?? {};
  // A rollback from before cluster version 19 has no cause.
  if (hasIgnoredCancellation === true || (endedBy === undefined && isCancelled(workflow)))
    return true;
  return CANCELLATIONS.includes(endedBy);
}

/** Records a program's cancellation that is not the cause of a rollback, so that no restart follows. */
export function withCancellationNoted(workflow: Transaction): Transaction {
  const { definition, state } = workflow;
  const mayBeRestarted =
    definition.kind === 'typedWorkflow' &&
    (state.status === 'prepared' || isRollback(state.status)) &&
    state.lineage?.parent === undefined &&
    !hasPassedPivot(state);
  return mayBeRestarted && !isCancelledByProgram(workflow)
    ? withDetails(workflow, { hasIgnoredCancellation: true })
    : workflow;
}
