// Accounts for lost runs of a typed workflow. A run is one execution by a worker, under a lease. It
// is lost if it ends without a final checkpoint request: by a crash, a blocked thread or a lost
// connection.
//
// Invariants
//   LR1. When a run takes over an expired lease, a failed attempt is counted for every step that
//        the lost run may have begun. So the step may have taken effect, and the workflow shows as
//        stuck.
//   LR2. The first lost run is replaced at once. Without progress, further ones back off, each
//        workflow by another time.
//   LR3. Such an attempt is excused from `maxAttempts`, a bounded number of times, unless the
//        workflow is to blame (patterns/typed-workflows/failing-runs.ts).

import { backoffMs } from '../../../base/backoff.ts';
import { KeyHash } from '../../../base/key-hash.ts';
import {
  CALLBACK_ROW,
  isOnQueue,
  leasedUntilMs,
  leaseMsOf,
  lossesWithHolder,
  nextCompensation,
  rowToCall,
  workerRunsNext,
} from '../../patterns/index.ts';
import {
  CRASHES_WORKER_DETAIL,
  LOST_LEASE_DETAIL,
  lacksPermit,
  lastAttempt,
  type Transaction,
} from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

/** Longer than the backoff after an error, because each run may crash a worker. */
const BACKOFF_MS_MAX = 60 * 60_000;
const EXCUSED_ATTEMPTS_MAX = 10;

/**
 * Counts an attempt for every step or compensation that the lost run may have begun (LR1).
 * `stored` still has its expired lease.
 */
export function recordLostRun(draft: WorkflowDraft, stored: Transaction): void {
  const { transaction } = draft;
  const { definition, state } = transaction;
  const lostRuns = lossesWithHolder(stored, draft.at.timeMs);
  // Only a queue can run a workflow in isolation, so only there is it blamed for the crashes.
  const isNamed = lostRuns.isCulprit === true && isOnQueue(stored);
  const lost = {
    outcome: 'unknown',
    detail: isNamed ? CRASHES_WORKER_DETAIL : LOST_LEASE_DETAIL,
    error: { kind: 'lease_lost', delivery: 'sent' },
    durationMs: 0,
    intervalMs: 0,
  } as const;
  const lastCheckpointMs = leasedUntilMs(stored) - leaseMsOf(definition);
  const next = workerRunsNext(transaction) ? nextCompensation(transaction) : undefined;
  const compensation = next === undefined ? undefined : rowToCall(transaction, next);
  for (const [row, { op }] of draft.rows.entries()) {
    const mayHaveBegun = state.status === 'prepared' ? op === 'action' : row === compensation;
    const wasDue = (draft.progressOf(row)?.retryAtMs ?? 0) <= lastCheckpointMs;
    const progress = draft.progressOf(row);
    // A step that waits for its target service's limits has not begun.
    if (progress !== undefined && lacksPermit(progress)) continue;
    if (!mayHaveBegun || !wasDue || !draft.isOpen(row)) continue;
    draft.recordAttempt(row, lost);
    if (lostRuns.isCulprit !== true) excuseAttempt(draft, row);
  }
  // `CALLBACK_ROW` tracks the callbacks that start a run, so it holds the backoff (LR2).
  const errors = draft.progressOf(CALLBACK_ROW)?.unknownCount ?? 0;
  draft.recordAttempt(CALLBACK_ROW, { ...lost, intervalMs: spreadBackoffMs(stored, errors) });
  draft.addDetails(CALLBACK_ROW, { lostRuns });
}

/** See LR3. */
function excuseAttempt(draft: WorkflowDraft, row: number): void {
  const { excusedAttempts = 0 } = draft.progressOf(row)?.details ?? {};
  if (excusedAttempts < EXCUSED_ATTEMPTS_MAX)
    draft.addDetails(row, { excusedAttempts: excusedAttempts + 1 });
}

/** Between half of the backoff and all of it, so that the runs of one crash do not return together. */
function spreadBackoffMs({ definition }: Transaction, errors: number): number {
  const { gid, baseIntervalMs } = definition;
  const fullMs = backoffMs(errors, baseIntervalMs, Math.max(baseIntervalMs, BACKOFF_MS_MAX));
  const hash = new KeyHash();
  hash.take(`${errors} ${gid}`);
  return Math.round(fullMs * (1 - (hash.first >>> 0) / 2 ** 33));
}

/**
 * If the previous run was lost, schedules the backoff in case this one is lost too (LR2). A lost
 * run sends nothing more, so this is done whenever its lease is renewed.
 */
export function scheduleLostRunBackoff(draft: WorkflowDraft): void {
  const progress = draft.progressOf(CALLBACK_ROW);
  if (progress === undefined) return;
  const { detail } = lastAttempt(progress) ?? {};
  if (detail !== LOST_LEASE_DETAIL && detail !== CRASHES_WORKER_DETAIL) return;
  const retryAtMs = (draft.state.lease?.untilMs ?? 0) + progress.intervalMs;
  draft.change(CALLBACK_ROW, { retryAtMs });
}
