// Whether a call may already have taken effect, so that an operator cannot safely correct its
// payload: a barrier would skip the corrected call, and the compensation would not match what was
// done. `row` is the index of a branch row (one op of one branch).

import type { RepairContext } from '../commands/index.ts';
import { errorKindOf, isConnectFailure } from '../descriptions/index.ts';
import { compensationsOfAnyLeader, isDelayed } from '../patterns/index.ts';
import { isFromOldCluster } from '../state/index.ts';
import type { Attempt, Transaction } from '../transaction/index.ts';

/** The request was never sent, or was rejected. 408 and 499 only mean a timeout. */
const REJECTED =
  /^(?:egress_denied|invalid_call|no_access_token|refused|http_4(?!08|99)\d\d|grpc_(?:invalid_argument|unimplemented|unauthenticated|permission_denied))$/;

function hadNoEffect(attempt: Attempt): boolean {
  const kind = errorKindOf(attempt);
  return isConnectFailure(kind) || REJECTED.test(kind ?? '');
}

export function mayHaveTakenEffect(
  stored: Transaction,
  row: number,
  { state, timeMs }: RepairContext,
): boolean {
  const progress = stored.state.branches[row];
  if (progress === undefined || isFromOldCluster(state, stored)) return true;
  if (progress.attemptCount === 0) return mayHaveStarted(stored, row, timeMs);
  const kept = [...progress.firstAttempts, ...progress.lastAttempts];
  // With a `retryLimit`, a retry can start before `retryAtMs`.
  const isInBackoff =
    (progress.retryAtMs ?? 0) > timeMs && stored.definition.options.retryLimit === 0;
  const mayBeRunning = !isInBackoff && stored.state.parked === undefined;
  return mayBeRunning || kept.length < progress.attemptCount || !kept.every(hadNoEffect);
}

/** Whether a row without recorded attempts may have been called: calls in flight are not logged. */
function mayHaveStarted(stored: Transaction, row: number, timeMs: number): boolean {
  const { type, status } = stored.state;
  if (type !== 'saga' || status !== 'submitted') return !isDelayed(stored, timeMs);
  return (
    stored.definition.branches[row]?.op === 'action' &&
    compensationsOfAnyLeader(stored).includes(row - 1)
  );
}
