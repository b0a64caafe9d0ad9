// Replays an `advance` command from a log that version 0.2 wrote: the results of calls to services,
// and perhaps a decision (a change of the transaction's status). As in 0.2, a decision takes effect
// only if the branch rows justify it. Terms: docs/reference/glossary.md.

import { CALLBACK_ROW, twoPhaseOf } from '../patterns/index.ts';
import {
  type Attempt,
  type BranchOp,
  type BranchProgress,
  type BranchResult,
  DETAIL_BYTES_MAX,
  type Decision,
  type Transaction,
  type TransactionType,
  truncateText,
} from '../transaction/index.ts';
import type { Advance } from './commands.ts';
import { boundedReason } from './creation.ts';
import { type Tables, withState } from './tables.ts';

const FIRST_ATTEMPTS_MAX = 2;
const LAST_ATTEMPTS_MAX = 5;

export function advance(tables: Tables, command: Advance): void {
  const stored = tables.load(command.gid);
  if (stored === undefined) return;
  const { timeMs } = tables;
  const { decision } = command;
  let after = stored;
  for (const result of command.results) after = withResult(after, result, timeMs);
  const isExpected = decision !== undefined && after.state.status === command.expectStatus;
  if (isExpected && isValidDecision(after, decision.to, timeMs))
    after = decide(after, decision, timeMs);
  if (after === stored) return;
  tables.update(after, { retryCount: after.state.retryCount + Math.max(0, command.retries) });
}

function withResult(transaction: Transaction, result: BranchResult, timeMs: number): Transaction {
  const { definition, state } = transaction;
  const { row } = result;
  const op = definition.branches[row]?.op;
  const progress = state.branches[row];
  if (op === undefined || progress?.status !== 'prepared') return transaction;
  const isRepeat = [...progress.firstAttempts, ...progress.lastAttempts].some(
    ({ term, attempt }) => term === result.term && attempt === result.attempt,
  );
  if (isRepeat) return transaction;
  const status = statusAfter(state.type, op, result.outcome);
  // Keep the later retry time: a workflow step that was registered during this callback may have
  // postponed the next callback.
  const postponedMs = op === 'callback' ? progress.retryAtMs : undefined;
  const retryAtMs =
    postponedMs === undefined ? result.retryAtMs : Math.max(postponedMs, result.retryAtMs ?? 0);
  const next = withAttempt(progress, { ...result, retryAtMs }, status, timeMs);
  const branches = state.branches.with(row, next);
  const needsCompensation = state.type === 'saga' && state.status === 'aborting' && op === 'action';
  return withState(transaction, {
    branches: needsCompensation ? withUndoRequired(branches, [row - 1]) : branches,
    intervalMs: status === 'prepared' ? result.intervalMs : definition.baseIntervalMs,
  });
}

function statusAfter(
  type: TransactionType,
  op: BranchOp,
  outcome: Attempt['outcome'],
): BranchProgress['status'] {
  if (op === 'callback') return 'prepared';
  if (outcome === 'success') return 'succeed';
  const canFail = op === 'msg' || (type === 'saga' && op === 'action');
  return outcome === 'failure' && canFail ? 'failed' : 'prepared';
}

function withAttempt(
  progress: BranchProgress,
  result: BranchResult,
  status: BranchProgress['status'],
  timeMs: number,
): BranchProgress {
  const { term, atMs, durationMs, outcome } = result;
  const isOpen = status === 'prepared';
  const retryAtMs = isOpen ? result.retryAtMs : undefined;
  const detail = truncateText(result.detail, DETAIL_BYTES_MAX);
  const attempt = { attempt: result.attempt, term, atMs, durationMs, outcome, detail, retryAtMs };
  const isUnknown = isOpen && (outcome === 'unknown' || outcome === 'failure');
  const { firstAttempts, lastAttempts } = progress;
  const isEarly = firstAttempts.length < FIRST_ATTEMPTS_MAX;
  return {
    ...progress,
    status,
    updateTimeMs: timeMs,
    finishTimeMs: isOpen ? undefined : timeMs,
    retryAtMs,
    intervalMs: result.intervalMs,
    attemptCount: progress.attemptCount + 1,
    ongoingCount: progress.ongoingCount + (outcome === 'ongoing' ? 1 : 0),
    unknownCount: progress.unknownCount + (isUnknown ? 1 : 0),
    firstAttempts: isEarly ? [...firstAttempts, attempt] : firstAttempts,
    lastAttempts: isEarly ? lastAttempts : [...lastAttempts, attempt].slice(-LAST_ATTEMPTS_MAX),
  };
}

/** Marks these rows as ones that must be called to undo their branches. */
function withUndoRequired(
  branches: readonly BranchProgress[],
  rows: readonly number[],
): readonly BranchProgress[] {
  const undoRows = new Set(rows);
  return branches.map((progress, row) =>
    undoRows.has(row) ? { ...progress, isUndoRequired: true } : progress,
  );
}

function isValidDecision(transaction: Transaction, to: Decision['to'], timeMs: number): boolean {
  const { definition, state } = transaction;
  const phases = twoPhaseOf(state.type);
  const haveSucceeded = (op: BranchOp): boolean =>
    definition.branches.every(
      (branch, row) => branch.op !== op || state.branches[row]?.status === 'succeed',
    );
  const change = `${state.status} to ${to}` as const;
  const ageMs = timeMs - state.createTimeMs;
  if (change === 'submitted to succeed') return haveSucceeded(phases?.forward ?? 'action');
  if (phases !== undefined) {
    if (change === 'prepared to aborting') return ageMs >= (definition.timeoutMs ?? 0);
    return change === 'aborting to failed' && haveSucceeded(phases.backward);
  }
  if (state.type === 'saga') {
    if (change === 'prepared to failed') return ageMs >= definition.preparedExpiryMs;
    if (change !== 'aborting to failed') return change === 'submitted to aborting';
    return state.branches.every(
      ({ isUndoRequired, status }) => !isUndoRequired || status === 'succeed',
    );
  }
  // For a message, the result of the check-back (asking the sender whether it committed) decides.
  // For a workflow, this row is its callback, which never gets a final status.
  const checkBack = state.branches[CALLBACK_ROW]?.status;
  if (change === 'prepared to submitted') return checkBack === 'succeed';
  return change === 'prepared to failed' && checkBack === 'failed';
}

function decide(transaction: Transaction, decision: Decision, timeMs: number): Transaction {
  const { state } = transaction;
  const status = decision.to;
  switch (decision.to) {
    case 'submitted':
      return withState(transaction, { status });
    case 'succeed':
      return withState(transaction, { status, finishTimeMs: timeMs });
    case 'failed': {
      const rollbackReason = boundedReason(decision.reason) || state.rollbackReason;
      return withState(transaction, { status, rollbackTimeMs: timeMs, rollbackReason });
    }
    case 'aborting': {
      const branches = withUndoRequired(
        state.branches,
        rowsToUndo(transaction, decision.compensate),
      );
      const rollbackReason = boundedReason(decision.reason);
      return withState(transaction, { status, rollbackReason, branches });
    }
  }
}

/**
 * The rows that a rollback must call. TCC and XA undo every branch. A saga compensates the rows
 * that the leader named, and every action that has a recorded attempt.
 */
function rowsToUndo(
  { definition, state }: Transaction,
  namedRows: readonly number[],
): readonly number[] {
  const backward = twoPhaseOf(state.type)?.backward;
  return definition.branches.flatMap(({ op }, row) => {
    const wasCalled = (state.branches[row + 1]?.attemptCount ?? 0) > 0;
    return op === backward || (op === 'compensate' && (wasCalled || namedRows.includes(row)))
      ? [row]
      : [];
  });
}
