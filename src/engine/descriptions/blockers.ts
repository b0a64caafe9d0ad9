// Which calls a transaction waits for, and whether it is stuck. Derived from committed state alone,
// so all nodes agree and commands can use it. Terms: docs/reference/glossary.md.

import { isPausedStep, needsWorker } from '../patterns/index.ts';
import {
  awaitsPermit,
  type BranchProgress,
  calledPathOf,
  calledTargetOf,
  headerOptionsOf,
  isFinal,
  lastAttempt,
  plannedTime,
  type Transaction,
} from '../transaction/index.ts';
import { blocksTransaction, plannedActions } from './describe.ts';
import { errorKindOf } from './error-kind.ts';

/** A call on which a transaction is stuck. */
export interface Blocker {
  /** Undefined, with an empty `target`: the transaction was parked although no call had failed. */
  readonly row: number | undefined;
  readonly target: string;
  readonly path: string;
  /** The result of `errorKindOf`, or `parked`, or `not_called`. */
  readonly errorKind: string;
  readonly attemptCount: number;
  /** Since when the call has been failing, or has been due without being made. */
  readonly sinceMs: number;
  /** Undefined: no time is planned. */
  readonly nextTryMs: number | undefined;
  /** For an exception, the first frame of the application's code. */
  readonly thrownAt?: string | undefined;
}

/** Whether calls to a path of a target are known to be throttled by a pause, outage or limit. */
export type IsThrottled = (target: string, path: string) => boolean;

/** The time that a result may take to be recorded, beyond the timeout of its call. */
const RESULT_COMMIT_GRACE_MS = 1_000;

/** The rows to call next: first the failed ones, then those that are next in order. */
export function awaitedRows(transaction: Transaction, nowMs: number): readonly number[] {
  const { definition, state } = transaction;
  if (isFinal(state.status)) return [];
  const failing = [...state.branches.keys()].filter((row) => isFailing(transaction, row));
  const due = plannedActions(transaction, nowMs)?.call ?? [];
  const rows = new Set([...failing, ...pausedSteps(transaction), ...due]);
  // A step that a pause rule holds back is not stuck.
  return [...rows].filter(
    (row) => definition.branches[row]?.url !== '' && !isPausedStep(transaction, row),
  );
}

/**
 * The workflow steps that a target's pause or limit delays. Nothing else sets a retry time on a
 * step without attempts (execution/typed-workflows/target-rules.ts).
 */
function pausedSteps(transaction: Transaction): readonly number[] {
  const { status, branches } = transaction.state;
  if (transaction.definition.kind !== 'typedWorkflow') return [];
  return branches.flatMap(({ retryAtMs, attemptCount, isUndoRequired }, row) => {
    const isPlanned = retryAtMs !== undefined && attemptCount === 0;
    return isPlanned && (status === 'prepared' || isUndoRequired) && isRunByWorker(transaction, row)
      ? [row]
      : [];
  });
}

/** Whether the row has been called without success, and is still needed. */
export function isFailing(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  const branch = definition.branches[row];
  const progress = state.branches[row];
  if (progress === undefined) return false;
  if (branch?.op === 'resume' && !needsWorker(transaction)) return false;
  if (branch?.op !== 'callback') return blocksTransaction(state.status, branch, progress);
  // No response to its callback ends a dtm workflow, so the callback counts as failing unless a
  // step has been recorded since.
  const last = lastAttempt(progress);
  if (last === undefined) return false;
  const endMs = last.atMs + (last.outcome === 'success' ? 0 : last.durationMs);
  return (state.branches.at(-1)?.createTimeMs ?? 0) <= endMs;
}

/**
 * Whether a workflow's worker makes this call. The cluster does not, so its rate and concurrency
 * limits and its circuit breaker do not hold the call back.
 */
export function isRunByWorker(transaction: Transaction, row: number | undefined): boolean {
  const op = transaction.definition.branches[row ?? -1]?.op;
  if ((op !== 'action' && op !== 'rollback') || transaction.definition.kind !== 'typedWorkflow')
    return false;
  const { key } = transaction.state.branches[row ?? -1] ?? {};
  if (key?.payment !== undefined) return false;
  return key === undefined || key.call.isCode === true || transaction.state.status !== 'aborting';
}

export function targetOfRow({ definition }: Transaction, row: number): string {
  return calledTargetOf(definition.protocol, definition.branches[row]?.url ?? '');
}

export function pathOfRow({ definition }: Transaction, row: number): string {
  return calledPathOf(definition.protocol, definition.branches[row]?.url ?? '');
}

/** Undefined if the call waits for a permit or for an operator, and not for a time. */
export function nextTryOf(progress: BranchProgress): number | undefined {
  return awaitsPermit(progress) ? undefined : plannedTime(progress.retryAtMs);
}

/**
 * One blocker per stuck row. A row without a failed attempt is `not_called` if its target is
 * throttled, or a timely call would have been recorded by now.
 */
export function blockersOf(
  transaction: Transaction,
  nowMs: number,
  isThrottled?: IsThrottled,
  countMax = Number.POSITIVE_INFINITY,
): readonly Blocker[] {
  const { branches, parked, updateTimeMs } = transaction.state;
  let overdue: ReadonlySet<number> | undefined;
  const blockers: Blocker[] = [];
  for (const row of awaitedRows(transaction, nowMs)) {
    if (blockers.length >= countMax) break;
    const progress = branches[row];
    if (progress === undefined) continue;
    const { attemptCount } = progress;
    const target = targetOfRow(transaction, row);
    const path = pathOfRow(transaction, row);
    const last = isFailing(transaction, row) ? lastAttempt(progress) : undefined;
    if (last !== undefined) {
      const errorKind = errorKindOf(last) ?? 'ongoing';
      const { attempt, thrownAt: frame } = progress.details?.exception ?? {};
      const thrownAt = attempt === last.attempt ? frame : undefined;
      const nextTryMs = nextTryOf(progress);
      const sinceMs = failingSinceMs(transaction, row, progress);
      blockers.push({ row, target, path, errorKind, attemptCount, sinceMs, nextTryMs, thrownAt });
      continue;
    }
    overdue ??= overdueRows(transaction, nowMs);
    if (overdue.has(row) || isThrottled?.(target, path) === true) {
      const errorKind = 'not_called';
      const sinceMs = isRunByWorker(transaction, row)
        ? progress.updateTimeMs
        : dueSinceMs(transaction, row, nowMs);
      blockers.push({ row, target, path, errorKind, attemptCount, sinceMs, nextTryMs: undefined });
    }
  }
  if (parked === undefined) return blockers;
  const affected =
    blockers.length > 0
      ? blockers
      : [{ row: undefined, target: '', path: '/', attemptCount: 0, sinceMs: updateTimeMs }];
  const nextTryMs = plannedTime(parked.untilMs);
  return affected.map((blocker) => ({ ...blocker, errorKind: 'parked', nextTryMs }));
}

/** The start of the row's last series of errors. A response of `ongoing` ends a series. */
function failingSinceMs(
  { definition, state }: Transaction,
  row: number,
  { firstAttempts, lastAttempts, unknownCount, updateTimeMs }: BranchProgress,
): number {
  const kept = [...firstAttempts, ...lastAttempts];
  const errors = kept.slice(kept.findLastIndex(({ outcome }) => outcome === 'ongoing') + 1);
  // Errors that are not kept were at least one retry interval apart.
  const droppedCount = errors.length === lastAttempts.length ? unknownCount - errors.length : 0;
  const sinceMs = (errors[0]?.atMs ?? updateTimeMs) - droppedCount * definition.baseIntervalMs;
  // A step that a dtm workflow records ends the series of its callback's errors.
  const isCallback = definition.branches[row]?.op === 'callback';
  return Math.max(sinceMs, isCallback ? (state.branches.at(-1)?.createTimeMs ?? 0) : 0);
}

/** A call can become due long after the last change, as that of a delayed message does. */
function dueSinceMs(transaction: Transaction, row: number, nowMs: number): number {
  const { updateTimeMs } = transaction.state;
  const { call = [], waitUntilMs = updateTimeMs } = plannedActions(transaction, updateTimeMs) ?? {};
  return call.includes(row) ? updateTimeMs : Math.min(waitUntilMs, nowMs);
}

/** The earliest time at which one of the transaction's calls counts as overdue. */
export function overdueAtMs({ definition, state }: Transaction): number {
  const { timeoutsMs } = headerOptionsOf(definition.options.branchHeaders);
  const longestMs = timeoutsMs === undefined ? 0 : Math.max(...timeoutsMs.values());
  return (
    state.updateTimeMs + Math.max(definition.requestTimeoutMs, longestMs) + RESULT_COMMIT_GRACE_MS
  );
}

function overdueRows(transaction: Transaction, nowMs: number): ReadonlySet<number> {
  const lateMs = nowMs - overdueAtMs(transaction);
  if (lateMs < 0) return new Set();
  // Some calls become due by time alone. They get the same grace period.
  return new Set(plannedActions(transaction, transaction.state.updateTimeMs + lateMs)?.call);
}

/** The first blocker. Undefined: the transaction is not stuck. */
export function blockerOf(
  transaction: Transaction,
  nowMs: number,
  isThrottled?: IsThrottled,
): Blocker | undefined {
  return blockersOf(transaction, nowMs, isThrottled, 1)[0];
}
