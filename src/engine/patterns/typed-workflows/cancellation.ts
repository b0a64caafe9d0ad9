// The all-or-nothing cancellation of a typed workflow (docs/reference/pivots.md). A plain cancellation also
// ends a workflow that has paid, which then never books or confirms the payment.
//
// Invariants
//   PV6. It begins a rollback only while no pivot of the family has succeeded or is in doubt, which
//        includes one that a restore may have lost.
//   PV7. While a pivot is in doubt, it is pending. The command that removes the doubt drops it or
//        begins the rollback, before any member of the family records anything further.

import {
  ALL_OR_NOTHING_TIMEOUT_VERSION,
  ALL_OR_NOTHING_VERSION,
  error,
  isRollback,
  type Lineage,
  REASON_BYTES_MAX,
  success,
  type Transaction,
  type TransactionState,
  truncateText,
} from '../../transaction/index.ts';
import { cancellationOf, hasPassedPivot, hasPivotInDoubt } from '../pivots.ts';
import type { RequestOutcome } from '../types.ts';
import { rollingBack, withReplayPlanned } from './pattern.ts';

const RESTORED =
  'this workflow was restored, and the old cluster may have passed a pivot that the backup lacks, so it runs on. If your services show no such step, use a plain cancellation';

/** Undefined: the workflow was force-stopped, so it neither rolls back nor runs on. */
export function cancelAllOrNothing(
  stored: Transaction,
  reason: string,
  timeMs: number,
  mayLackPivot: boolean,
): RequestOutcome | undefined {
  const { status, forced, lineage } = stored.state;
  if (forced !== undefined) return undefined;
  if (lineage?.parent !== undefined) {
    const problem = `the failure of a child can end its parent after a pivot, so only a whole family can be cancelled all or nothing; cancel its parent ${lineage.parent.gid}`;
    return { result: error(problem) };
  }
  const isPending = lineage?.pendingCancellation !== undefined;
  if (isPending || status !== 'prepared' || hasPassedPivot(stored.state))
    return { result: success(stored) };
  if (mayLackPivot) return { result: error(RESTORED) };
  const after = withCancellationRequested(stored, reason || 'cancelled', timeMs);
  return { result: success(after), after };
}

/** The workflow rolls back, waits for its pivot, or runs on. An earlier request keeps its reason. */
export function withCancellationRequested(
  workflow: Transaction,
  reason: string,
  timeMs: number,
): Transaction {
  const pending =
    workflow.state.lineage?.pendingCancellation ?? truncateText(reason, REASON_BYTES_MAX);
  return withCancellationDecided(withPending(workflow, pending), timeMs);
}

/** Records what has just begun the workflow's rollback. A workflow that runs on stays as it is. */
export function interruptedBy(
  cause: NonNullable<Lineage['interruptedBy']>,
  workflow: Transaction,
  { clusterVersion = 0 }: { readonly clusterVersion?: number | undefined },
): Transaction {
  const { definition, state } = workflow;
  if (state.status !== 'aborting' || clusterVersion < ALL_OR_NOTHING_TIMEOUT_VERSION)
    return workflow;
  return { definition, state: { ...state, lineage: { ...state.lineage, interruptedBy: cause } } };
}

/**
 * The reason of a pending cancellation that no pivot holds back any more (PV6). `inherited` is the
 * reason for an ancestor's cancellation that waits only for this workflow's pivots.
 */
export function dueCancellationOf(state: TransactionState, inherited?: string): string | undefined {
  const reason = state.lineage?.pendingCancellation ?? inherited;
  if (reason === undefined || state.status !== 'prepared') return undefined;
  return hasPassedPivot(state) || hasPivotInDoubt(state) ? undefined : reason;
}

/** PV7. Call it after any change. */
export function withCancellationDecided(workflow: Transaction, timeMs: number): Transaction {
  const { state } = workflow;
  if (state.lineage?.pendingCancellation === undefined) return workflow;
  const decided = withPending(workflow, undefined);
  if (state.status !== 'prepared' || hasPassedPivot(state)) return decided;
  const reason = dueCancellationOf(state);
  if (reason === undefined) return workflow;
  const at = { timeMs, clusterVersion: ALL_OR_NOTHING_VERSION };
  return withReplayPlanned(decided, rollingBack(decided, reason, timeMs), at);
}

/** What has become of such a cancellation. Undefined: no pivot is in its way. */
export function cancellationResultOf(state: TransactionState): 'pending' | 'too_late' | undefined {
  if (isRollback(state.status)) return cancellationOf(state);
  return state.lineage?.pendingCancellation === undefined ? 'too_late' : 'pending';
}

function withPending(
  { definition, state }: Transaction,
  pendingCancellation: string | undefined,
): Transaction {
  return { definition, state: { ...state, lineage: { ...state.lineage, pendingCancellation } } };
}
