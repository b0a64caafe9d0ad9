// The all-or-nothing cancellation of a typed workflow (docs/pivots.md). A plain cancellation also
// ends a workflow that has paid, which then never books or confirms the payment.
//
// Invariants
//   PV6. It begins a rollback only while no pivot of the family has succeeded or is in doubt, which
//        includes one that a restore may have lost.
//   PV7. While a pivot is in doubt, it is pending. The command that removes the doubt drops it or
//        begins the rollback, before the workflow records anything further.

import {
  ALL_OR_NOTHING_VERSION,
  error,
  isRollback,
  REASON_BYTES_MAX,
  success,
  type Transaction,
  type TransactionState,
  truncateText,
} from '../transaction/index.ts';
import { rollingBack, withReplayPlanned } from './durable.ts';
import { cancellationOf, hasPivotInDoubt, pivotStateOf } from './pivots.ts';
import type { RequestOutcome } from './types.ts';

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
  if (isPending || status !== 'prepared' || pivotStateOf(stored.state) === 'passed')
    return { result: success(stored) };
  if (mayLackPivot) return { result: error(RESTORED) };
  const pending = withPending(stored, truncateText(reason || 'cancelled', REASON_BYTES_MAX));
  const after = withCancellationDecided(pending, timeMs);
  return { result: success(after), after };
}

/** The reason of a pending cancellation that no pivot holds back any more (PV6). */
export function dueCancellationOf(state: TransactionState): string | undefined {
  const reason = state.lineage?.pendingCancellation;
  if (reason === undefined || state.status !== 'prepared') return undefined;
  return pivotStateOf(state) === 'passed' || hasPivotInDoubt(state) ? undefined : reason;
}

/** PV7. Call it after any change. */
export function withCancellationDecided(workflow: Transaction, timeMs: number): Transaction {
  const { state } = workflow;
  if (state.lineage?.pendingCancellation === undefined) return workflow;
  const decided = withPending(workflow, undefined);
  if (state.status !== 'prepared' || pivotStateOf(state) === 'passed') return decided;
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
