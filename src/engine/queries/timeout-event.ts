// What the timeout of a transaction will do, for its explanation. Pure.

import { deadlineOf, ignoresLimits, isAllOrNothing, pivotsOf } from '../patterns/index.ts';
import type { Transaction } from '../transaction/index.ts';

const ROLLS_BACK = 'its timeout rolls it back';
const STOPS_LATER = 'ends it at its next stopping point, unless it returns first';

/** Undefined: the transaction has no timeout that could still end it. */
export function timeoutEvent(transaction: Transaction): string | undefined {
  const { definition, state } = transaction;
  if (definition.kind === 'typedWorkflow')
    return deadlineOf(transaction) === undefined ? undefined : workflowTimeoutEvent(transaction);
  const isTimed = state.type === 'saga' && state.status === 'submitted';
  return isTimed && !ignoresLimits(transaction) ? ROLLS_BACK : undefined;
}

function workflowTimeoutEvent(workflow: Transaction): string | undefined {
  const { isInDoubt, hasPassed } = pivotsOf(workflow.state);
  if (!isAllOrNothing(workflow)) {
    if (hasPassed) return 'its timeout ends it, and skips the remaining steps after its pivot';
    return isInDoubt
      ? 'its timeout ends it, and skips the remaining steps even if its pivot succeeds'
      : ROLLS_BACK;
  }
  if (hasPassed) return `its timeout passes, which ${STOPS_LATER}`;
  if (isInDoubt)
    return `its timeout passes, which rolls it back if its pivot is refused, and otherwise ${STOPS_LATER}`;
  const { parent } = workflow.state.lineage ?? {};
  const isOwnFamily =
    parent === undefined ||
    (parent.isIndependent === true && workflow.definition.options.extensions?.isAllOrNothing);
  return isOwnFamily ? ROLLS_BACK : `${ROLLS_BACK}, unless a related workflow has begun a pivot`;
}
