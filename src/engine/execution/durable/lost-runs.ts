// Counts the runs of a durable workflow that end without a last checkpoint: by a crash, a blocked
// thread or a lost connection.
//
// Invariants
//   LR1. When a run takes over an expired lease, whatever the lost run may have begun has had an
//        attempt. So `maxAttempts` bounds it, and the workflow shows as stuck.
//   LR2. The first lost run is replaced at once. Without progress, further ones back off.

import { backoffMs } from '../../../base/backoff.ts';
import {
  calledInsteadOf,
  isWorkersTurn,
  leaseMsOf,
  nextCompensation,
  OWN_CALL_ROW,
} from '../../patterns/index.ts';
import { lacksPermit, lastAttempt } from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

/** error-kind.ts matches the beginning of this text. */
const LOST_LEASE_DETAIL =
  'lost its lease: the worker crashed, blocked its thread, or could not reach the cluster';
/** Longer than after an error, because each run may take a worker down. */
const BACKOFF_MS_MAX = 60 * 60_000;

/**
 * Counts an attempt for all that the lost run may have begun (LR1). `untilMs` is when its lease
 * expired.
 */
export function recordLostRun(draft: WorkflowDraft, untilMs: number): void {
  const { transaction } = draft;
  const { definition, state } = transaction;
  const lost = {
    outcome: 'unknown',
    detail: LOST_LEASE_DETAIL,
    durationMs: 0,
    intervalMs: 0,
  } as const;
  const lastCheckpointMs = untilMs - leaseMsOf(definition);
  const next = isWorkersTurn(transaction) ? nextCompensation(transaction) : undefined;
  const compensation = next === undefined ? undefined : calledInsteadOf(transaction, next);
  for (const [row, { op }] of draft.rows.entries()) {
    const mayHaveBegun = state.status === 'prepared' ? op === 'action' : row === compensation;
    const wasDue = (draft.progressOf(row)?.retryAtMs ?? 0) <= lastCheckpointMs;
    const progress = draft.progressOf(row);
    if (progress !== undefined && lacksPermit(progress)) continue;
    if (mayHaveBegun && wasDue && draft.isOpen(row)) draft.recordAttempt(row, lost);
  }
  const { baseIntervalMs } = definition;
  const errors = draft.progressOf(OWN_CALL_ROW)?.unknownCount ?? 0;
  const intervalMs = backoffMs(errors, baseIntervalMs, Math.max(baseIntervalMs, BACKOFF_MS_MAX));
  draft.recordAttempt(OWN_CALL_ROW, { ...lost, intervalMs });
}

/**
 * Plans the backoff in case this run is lost too (LR2). A lost run sends nothing more, so this is
 * done whenever its lease is renewed.
 */
export function planForLoss(draft: WorkflowDraft): void {
  const progress = draft.progressOf(OWN_CALL_ROW);
  if (progress === undefined || lastAttempt(progress)?.detail !== LOST_LEASE_DETAIL) return;
  const retryAtMs = (draft.state.lease?.untilMs ?? 0) + progress.intervalMs;
  draft.change(OWN_CALL_ROW, { retryAtMs });
}
