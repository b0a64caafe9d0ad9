// Accounts for lost runs of a typed workflow. A run is one execution by a worker, under a lease. It
// is lost if it ends without a final checkpoint request: by a crash, a blocked thread or a lost
// connection.
//
// Invariants
//   LR1. When a run takes over an expired lease, a failed attempt is counted for every step that
//        the lost run may have begun. So `maxAttempts` bounds such a step, and the workflow shows
//        as stuck.
//   LR2. The first lost run is replaced at once. Without progress, further ones back off.

import { backoffMs } from '../../../base/backoff.ts';
import {
  CALLBACK_ROW,
  leaseMsOf,
  nextCompensation,
  rowToCall,
  workerRunsNext,
} from '../../patterns/index.ts';
import { lacksPermit, lastAttempt } from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

/** Older records have only this text to show a lost run, so it must not change. */
const LOST_LEASE_DETAIL =
  'lost its lease: the worker crashed, blocked its thread, or could not reach the cluster';
/** Longer than the backoff after an error, because each run may crash a worker. */
const BACKOFF_MS_MAX = 60 * 60_000;

/**
 * Counts an attempt for every step or compensation that the lost run may have begun (LR1).
 * `untilMs` is when its lease expired.
 */
export function recordLostRun(draft: WorkflowDraft, untilMs: number): void {
  const { transaction } = draft;
  const { definition, state } = transaction;
  const lost = {
    outcome: 'unknown',
    detail: LOST_LEASE_DETAIL,
    error: { kind: 'lease_lost', delivery: 'sent' },
    durationMs: 0,
    intervalMs: 0,
  } as const;
  const lastCheckpointMs = untilMs - leaseMsOf(definition);
  const next = workerRunsNext(transaction) ? nextCompensation(transaction) : undefined;
  const compensation = next === undefined ? undefined : rowToCall(transaction, next);
  for (const [row, { op }] of draft.rows.entries()) {
    const mayHaveBegun = state.status === 'prepared' ? op === 'action' : row === compensation;
    const wasDue = (draft.progressOf(row)?.retryAtMs ?? 0) <= lastCheckpointMs;
    const progress = draft.progressOf(row);
    // A step that waits for its target service's limits has not begun.
    if (progress !== undefined && lacksPermit(progress)) continue;
    if (mayHaveBegun && wasDue && draft.isOpen(row)) draft.recordAttempt(row, lost);
  }
  // `CALLBACK_ROW` tracks the callbacks that start a run, so it holds the backoff (LR2).
  const { baseIntervalMs } = definition;
  const errors = draft.progressOf(CALLBACK_ROW)?.unknownCount ?? 0;
  const intervalMs = backoffMs(errors, baseIntervalMs, Math.max(baseIntervalMs, BACKOFF_MS_MAX));
  draft.recordAttempt(CALLBACK_ROW, { ...lost, intervalMs });
}

/**
 * If the previous run was lost, schedules the backoff in case this one is lost too (LR2). A lost
 * run sends nothing more, so this is done whenever its lease is renewed.
 */
export function scheduleLostRunBackoff(draft: WorkflowDraft): void {
  const progress = draft.progressOf(CALLBACK_ROW);
  if (progress === undefined || lastAttempt(progress)?.detail !== LOST_LEASE_DETAIL) return;
  const retryAtMs = (draft.state.lease?.untilMs ?? 0) + progress.intervalMs;
  draft.change(CALLBACK_ROW, { retryAtMs });
}
