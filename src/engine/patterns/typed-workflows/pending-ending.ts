// The ending that a running typed workflow has accepted, and that waits (ending-rule.ts).

import { type EndingCause, type Transaction, timeoutReason } from '../../transaction/index.ts';
import { causeBelow, type Ending } from './ending-rule.ts';
import { isRunning } from './journal.ts';

export function pendingEndingOf({ definition, state }: Transaction): Ending | undefined {
  const { pendingCancellation: reason, pendingCause, hasTimedOut } = state.lineage ?? {};
  if (reason !== undefined)
    return { cause: pendingCause ?? (hasTimedOut === true ? 'timeout' : 'tryCancel'), reason };
  if (hasTimedOut !== true || !isRunning(state)) return undefined;
  return { cause: 'timeout', reason: timeoutReason(definition.timeoutMs ?? 0) };
}

/** The pending ending, unless the success of a pivot would drop it. */
export function lastingEndingOf(workflow: Transaction): Ending | undefined {
  const pending = isRunning(workflow.state) ? pendingEndingOf(workflow) : undefined;
  return pending?.cause === 'exhausted' || pending?.cause === 'tryCancel' ? undefined : pending;
}

/**
 * The cause of the pending ending that is passed on to the running children, so that each child
 * stops at its own stopping point.
 */
export function pendingCauseForChildren(workflow: Transaction): EndingCause | undefined {
  const cause = lastingEndingOf(workflow)?.cause;
  return cause === undefined || cause === 'timeout' ? cause : causeBelow(cause);
}
