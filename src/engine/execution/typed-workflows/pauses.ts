// Applies an operator's pause of a target service to the workflow steps that workers run. The
// step's branch row (docs/reference/glossary.md) gets a retry time without using an attempt. So the worker
// suspends the workflow, and the check is repeated when it resumes.

import { pathOfRow } from '../../descriptions/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { pauseOf } from '../target-records.ts';
import { type LogTime, WorkflowDraft } from './draft.ts';
import type { RowWithRules } from './permits/admission.ts';
import { setThrottle, throttleOf } from './permits/rows.ts';

/**
 * The next check comes after this fraction of the time paused so far, so that a long pause causes
 * few callbacks to the worker.
 */
const RECHECK_FRACTION = 0.25;
const RECHECK_MS_MIN = 2_000;
const RECHECK_MS_MAX = 5 * 60_000;
/** A row that is due this soon is checked too: it may be due when the worker gets the response. */
const DUE_SOON_MS = 1_000;

export function withPausesApplied(
  transaction: Transaction,
  rows: readonly RowWithRules[],
  at: LogTime,
): Transaction {
  const { definition, state } = transaction;
  const { timeMs } = at;
  let draft: WorkflowDraft | undefined;
  for (const { row, record } of rows) {
    const progress = state.branches[row];
    if (progress === undefined || (progress.retryAtMs ?? 0) > timeMs + DUE_SOON_MS) continue;
    const pause = pauseOf(record, pathOfRow(transaction, row));
    if (pause === undefined) continue;
    const pausedMs = timeMs - Math.max(pause.sinceMs, progress.createTimeMs);
    const waitMs = Math.min(RECHECK_MS_MAX, Math.max(RECHECK_MS_MIN, pausedMs * RECHECK_FRACTION));
    const retryAtMs = Math.min(timeMs + Math.round(waitMs), pause.untilMs ?? Number.MAX_VALUE);
    draft ??= new WorkflowDraft(transaction, at);
    // Before its first attempt, a compensation with an idempotency key loses its retry time unless
    // it awaits a rate or concurrency permit (patterns/keyed-steps.ts). So mark it as awaiting one.
    const isIdempotentCompensation =
      progress.key !== undefined && definition.branches[row]?.op === 'rollback';
    if (
      isIdempotentCompensation &&
      progress.attemptCount === 0 &&
      throttleOf(draft, row)?.run === undefined
    )
      setThrottle(draft, row, { sinceMs: timeMs }, retryAtMs);
    else draft.change(row, { retryAtMs });
  }
  return draft?.transaction ?? transaction;
}
