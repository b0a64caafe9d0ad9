// The idempotency keys of the calls that a worker makes (patterns/keyed-steps.ts). A run is told a
// key only after the log says that it may use it.

import {
  calledInsteadOf,
  hasKeys,
  isProgramsTurn,
  leaseHolder,
  nextCompensation,
  notRepeatedText,
  UNTIL_RESOLVED_MS,
  withCompensationsAligned,
  workerKeyOf,
} from '../../patterns/index.ts';
import type { MutableState } from '../../state/index.ts';
import { keyExpiresMs, SENDER, type Transaction } from '../../transaction/index.ts';
import { withRestoredKeys } from '../keys.ts';
import { type Moment, WorkflowDraft } from './draft.ts';

/** keyed-steps.ts IK1 and keyed-steps.ts IK4, for the rows that the holder of the lease may run now. */
export function withKeysHandedOut(
  stored: Pick<MutableState, 'get'>,
  given: Transaction,
  at: Moment,
): Transaction {
  if (leaseHolder(given) === undefined || !hasKeys(given)) return given;
  const transaction = withCompensationsAligned(withRestoredKeys(stored, given), at.timeMs);
  const draft = new WorkflowDraft(transaction, at);
  for (const row of rowsOfWorker(transaction)) {
    const { key, retryAtMs = 0 } = draft.progressOf(row) ?? {};
    if (key === undefined || retryAtMs > at.timeMs) continue;
    const isRestored = key.sender === SENDER.oldCluster;
    const isOnlyToUndo = draft.state.status === 'aborting' && draft.rows[row]?.op === 'action';
    if (at.timeMs >= keyExpiresMs(key) || (isRestored && isOnlyToUndo)) {
      const detail = notRepeatedText(transaction, row);
      const intervalMs = UNTIL_RESOLVED_MS;
      draft.recordAttempt(row, { outcome: 'unknown', detail, durationMs: 0, intervalMs });
    } else if (workerKeyOf(draft.transaction, row) === undefined) {
      const sender = isRestored ? SENDER.anybody : SENDER.worker;
      draft.change(row, { key: { ...key, sinceMs: key.sinceMs ?? at.timeMs, sender } });
    }
  }
  return draft.transaction;
}

function rowsOfWorker(transaction: Transaction): readonly number[] {
  const { definition, state } = transaction;
  if (state.status === 'prepared') {
    return definition.branches.flatMap(({ op }, row) =>
      op === 'action' && state.branches[row]?.status === 'prepared' ? [row] : [],
    );
  }
  const row = isProgramsTurn(transaction) ? nextCompensation(transaction) : undefined;
  return row === undefined ? [] : [calledInsteadOf(transaction, row)];
}
