// The idempotency keys of the calls that a worker makes (patterns/keyed-steps.ts). A run receives a
// key only after the log says that it may use it.

import {
  calledInsteadOf,
  hasKeys,
  isWorkersTurn,
  leaseHolder,
  mayBeForgotten,
  nextCompensation,
  notRepeatedText,
  standaloneCompensations,
  UNTIL_RESOLVED_MS,
  unnoticedAgeMs,
  withCompensationsAligned,
} from '../../patterns/index.ts';
import type { ReadableState } from '../../state/index.ts';
import { SENDER, type Transaction } from '../../transaction/index.ts';
import { withRestoredKeys } from '../keys.ts';
import { aheadUntilMsOf } from '../time-jumps.ts';
import { type LogTime, WorkflowDraft } from './draft.ts';

/**
 * Records the keys of the rows that the lease holder may run now as possibly sent (keyed-steps.ts
 * IK1), and withholds those that the provider may have forgotten (keyed-steps.ts IK4).
 */
export function withKeysHandedOut(
  stored: ReadableState,
  original: Transaction,
  at: LogTime,
  behindMs: number,
): Transaction {
  if (leaseHolder(original) === undefined || !hasKeys(original)) return original;
  const transaction = withCompensationsAligned(withRestoredKeys(stored, original), at.timeMs);
  const draft = new WorkflowDraft(transaction, at);
  const { term, timeMs: nowMs } = at;
  const moment = { term, nowMs, wallMs: nowMs + behindMs, aheadUntilMs: aheadUntilMsOf(stored) };
  for (const row of rowsOfWorker(transaction)) {
    const { key, retryAtMs = 0 } = draft.progressOf(row) ?? {};
    if (key === undefined || retryAtMs > at.timeMs) continue;
    const isRestored = key.sender === SENDER.oldCluster;
    const isOnlyToUndo = draft.state.status === 'aborting' && draft.rows[row]?.op === 'action';
    const isFirstCall = key.sender === SENDER.worker;
    const lagMs = Math.max(behindMs + unnoticedAgeMs(key, term), key.behindMs ?? 0);
    if (mayBeForgotten(key, moment, isFirstCall) || (isRestored && isOnlyToUndo)) {
      const detail = notRepeatedText(transaction, row);
      const intervalMs = UNTIL_RESOLVED_MS;
      draft.recordAttempt(row, { outcome: 'unknown', detail, durationMs: 0, intervalMs });
    } else if (key.sinceMs === undefined) {
      draft.change(row, { key: { ...key, sinceMs: nowMs, term, sender: SENDER.worker } });
    } else if (isRestored || (!isFirstCall && lagMs > (key.behindMs ?? 0))) {
      // The run receives the key's remaining lifetime, which must allow for the lag.
      draft.change(row, { key: { ...key, behindMs: lagMs, sender: SENDER.anybody } });
    }
  }
  return draft.transaction;
}

/** The rows that the holder of the lease may run. */
export function rowsOfWorker(transaction: Transaction): readonly number[] {
  const { definition, state } = transaction;
  if (state.status === 'prepared') {
    const rows: number[] = [];
    state.branches.forEach(({ status }, row) => {
      if (status === 'prepared' && definition.branches[row]?.op === 'action') rows.push(row);
    });
    const hasUndo = state.branches.some(({ wanted }) => wanted);
    return hasUndo
      ? rows.concat(standaloneCompensations(transaction, 'rollback').slice(0, 1))
      : rows;
  }
  const row = isWorkersTurn(transaction) ? nextCompensation(transaction) : undefined;
  return row === undefined ? [] : [calledInsteadOf(transaction, row)];
}
