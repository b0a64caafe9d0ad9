// The endings that come from outside a typed workflow's function: cancellations, aborts and timeouts.

import {
  cancellationOf,
  hasPassedPivot,
  isAllOrNothing,
  isRunning,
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
import { isIndependent } from './ancestors.ts';
import { type EndingContext, withEnding, withRollbackEscalated } from './endings.ts';
import { mayLackPivot } from './restore-doubt.ts';

const RESTORED =
  'this workflow was restored, and the old cluster may have passed a pivot that the backup lacks, so it runs on. If your services show no such step, use a plain cancellation';
/** The refusal of a relative's pivot does not change the child, so its pending timeout polls. */
const RECHECK_INTERVAL_MS = 60_000;

/** Undefined: the workflow has succeeded, or was force-stopped. */
export function cancelPlainly(
  context: EndingContext,
  stored: Transaction,
  cause: 'cancel' | 'abort',
  reason: string,
): RequestOutcome | undefined {
  const { status, forced } = stored.state;
  if (status === 'succeed' || status === 'submitted' || forced !== undefined) return undefined;
  if (status === 'failed') return { result: success(stored) };
  if (status === 'prepared' && !isRunning(stored.state))
    return { result: failure(returnedText(stored)) };
  const after =
    status === 'aborting'
      ? withRollbackEscalated(stored, cause)
      : withEnding(context, stored, { cause, reason: reason || 'cancelled' });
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
  if (isCancellationPending(stored.state) || status !== 'prepared' || hasPassedPivot(stored.state))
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

/** Whether the running workflow rolls back whole if its pivot is refused, whatever its steps do. */
export function isCancellationPending(state: TransactionState): boolean {
  const { pendingCancellation, pendingCause } = state.lineage ?? {};
  return (
    pendingCancellation !== undefined && pendingCause !== 'exhausted' && !hasPassedPivot(state)
  );
}

export function timedOut(context: EndingContext, stored: Transaction, reason: string): Transaction {
  const overdue = isAllOrNothing(stored) ? withDetails(stored, { hasTimedOut: true }) : stored;
  const after = withEnding(context, overdue, { cause: 'timeout', reason });
  if (after.state.status === 'aborting')
    return interruptedBy('timeout', withReplayPlanned(stored, after, context));
  const { parent, pendingCancellation, pendingCause } = after.state.lineage ?? {};
  const polls =
    parent !== undefined &&
    pendingCancellation !== undefined &&
    pendingCause !== 'parentRollback' &&
    isAllOrNothing(stored);
  return withDetails(after, {
    recheckMs: polls ? context.timeMs + RECHECK_INTERVAL_MS : undefined,
  });
}

/** Marks a rollback that is listed even after a commit (workflow-problems.ts PV9). */
export function interruptedBy(cause: 'timeout' | 'abort', workflow: Transaction): Transaction {
  if (workflow.state.status !== 'aborting') return workflow;
  return withDetails(workflow, { interruptedBy: cause });
}
