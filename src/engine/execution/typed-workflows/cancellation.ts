// The endings that come from outside a typed workflow's function: cancellations, aborts and timeouts.

import {
  cancellationOf,
  deadlineOf,
  type Ending,
  hasPassedPivot,
  isAllOrNothing,
  isRunning,
  lastingEndingOf,
  pivotsOf,
  type RequestOutcome,
  returnedText,
  withReplayPlanned,
} from '../../patterns/index.ts';
import {
  error,
  failure,
  isRollback,
  success,
  type Transaction,
  type TransactionState,
  withDetails,
} from '../../transaction/index.ts';
import {
  awaitsForceStop,
  isIndependent,
  pivotsAbove,
  runningAncestorsOf,
  withinFamily,
} from './ancestors.ts';
import { type EndingContext, withEnding, withRollbackEscalated } from './endings.ts';
import { mayLackPivot } from './restore-doubt.ts';

const RESTORED =
  'this workflow was restored, and the old cluster may have passed a pivot that the backup lacks, so it runs on. If your services show no such step, have an operator abort it';
const RECHECK_INTERVAL_MS = 60_000;

/** Undefined: the workflow has succeeded, or was force-stopped. */
export function cancelPlainly(
  context: EndingContext,
  stored: Transaction,
  ending: Ending & { readonly cause: 'cancel' | 'abort' },
): RequestOutcome | undefined {
  const { status, forced } = stored.state;
  if (status === 'succeed' || status === 'submitted' || forced !== undefined) return undefined;
  if (status === 'failed') return { result: success(stored) };
  if (status === 'prepared' && !isRunning(stored.state))
    return { result: failure(returnedText(stored)) };
  const after =
    status === 'aborting'
      ? withRollbackEscalated(stored, ending)
      : withEnding(context, stored, { ...ending, reason: ending.reason || 'cancelled' });
  return after === stored ? { result: success(stored) } : { result: success(after), after };
}

/** Undefined: the workflow was force-stopped, so it neither rolls back nor runs on. */
export function cancelAllOrNothing(
  context: EndingContext,
  stored: Transaction,
  reason: string,
): RequestOutcome | undefined {
  const { status, forced, lineage } = stored.state;
  if (forced !== undefined) return undefined;
  if (lineage?.parent !== undefined && !isIndependent(stored)) {
    const problem = `the failure of a child can end its parent after a pivot, so only a whole family can be cancelled all or nothing; cancel its parent ${lineage.parent.gid}`;
    return { result: error(problem) };
  }
  const isAwaitingPivot = isCancellationPending(stored.state) && pivotsOf(stored.state).isInDoubt;
  if (isAwaitingPivot || status !== 'prepared' || hasPassedPivot(stored.state))
    return { result: success(stored) };
  if (!isRunning(stored.state)) return { result: failure(returnedText(stored)) };
  if (mayLackPivot(context.state, stored)) return { result: error(RESTORED) };
  const after = withEnding(context, stored, { cause: 'tryCancel', reason: reason || 'cancelled' });
  return { result: success(after), after };
}

/** What has become of an all-or-nothing cancellation. Undefined: no pivot is in its way. */
export function cancellationResultOf(state: TransactionState): 'pending' | 'too_late' | undefined {
  if (isRollback(state.status)) return cancellationOf(state);
  return isCancellationPending(state) ? 'pending' : 'too_late';
}

/** How pivots delay or limit the workflow's ending. Undefined: it has none, or they do not. */
export function endingDelayOf(workflow: Transaction): 'pending' | 'too_late' | undefined {
  const { state } = workflow;
  if (isRollback(state.status)) return cancellationOf(state);
  return isCancellationPending(state) || lastingEndingOf(workflow) ? 'pending' : undefined;
}

/** Whether the running workflow rolls back whole if its pivot is refused, whatever its steps do. */
function isCancellationPending(state: TransactionState): boolean {
  const { pendingCancellation, pendingCause } = state.lineage ?? {};
  return (
    pendingCancellation !== undefined && pendingCause !== 'exhausted' && !hasPassedPivot(state)
  );
}

export function timedOut(context: EndingContext, stored: Transaction, reason: string): Transaction {
  if (awaitsForceStop(context.table, stored)) return stored;
  const isRecheck = (deadlineOf(stored) ?? Number.POSITIVE_INFINITY) > context.timeMs;
  // The save decides the pending ending.
  if (isRecheck && stored.state.lineage?.recheckMs !== undefined)
    return withDetails(stored, { recheckMs: undefined });
  const overdue = isAllOrNothing(stored) ? withDetails(stored, { hasTimedOut: true }) : stored;
  const after = withEnding(context, overdue, { cause: 'timeout', reason });
  return withReplayPlanned(stored, after, context);
}

/**
 * Schedules another check of a child's pending ending that waits for a relative's pivot. A refusal
 * of that pivot does not change the child, so nothing else would trigger the check.
 */
export function withRecheckPlanned(context: EndingContext, child: Transaction): Transaction {
  const { parent, recheckMs } = child.state.lineage ?? {};
  if (parent === undefined || recheckMs !== undefined || !lastingEndingOf(child)) return child;
  const ancestors = withinFamily(child, runningAncestorsOf(context.table, child));
  const { isInDoubt, hasPassed } = pivotsAbove(child, ancestors);
  if (!isInDoubt || hasPassed || hasPassedPivot(child.state)) return child;
  return withDetails(child, { recheckMs: context.timeMs + RECHECK_INTERVAL_MS });
}
