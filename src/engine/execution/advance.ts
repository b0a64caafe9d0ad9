// The leader's own commands: record call results with the resulting decision, park (suspend) or
// postpone a transaction, and delete expired ones. Terms: docs/reference/glossary.md.
//
// Invariants
//   A1. A result is recorded as long as its row is open, whatever has become of the transaction:
//       also after a forced stop (docs/internals/protocol.md §12.25), and when the result comes late from an
//       earlier leader.
//   A2. A decision takes effect only if the transaction still has the status that the leader
//       expected, and if the recorded rows justify it. A row that was once marked for compensation
//       stays marked (docs/internals/protocol.md §12.20).
//   A3. If the result of an action arrives while the transaction is rolled back, the row that
//       compensates it is marked as well.
//   A4. A transaction is deleted only when it has ended and its retention time is over.
//   A5. If the code of the pattern (saga, TCC and so on) throws an error, the transaction is
//       parked. What was recorded before the error is kept.

import type { Command, TimeJump } from '../commands/index.ts';
import {
  finalRowStatus,
  isCompensation,
  isSuperseded,
  type Pattern,
  type Patterns,
  skipsWork,
  withRollbackDeferred,
} from '../patterns/index.ts';
import { endedMs, type MutableState, withAllStepsCompensated } from '../state/index.ts';
import {
  actionRowOf,
  type BranchProgress,
  type BranchResult,
  type Decision,
  draftOf,
  isFinal,
  isStartRow,
  preparedStartOf,
  REASON_BYTES_MAX,
  type Transaction,
  truncateText,
} from '../transaction/index.ts';
import { recordResult } from './branch-progress.ts';
import type { BuildContext } from './creation.ts';
import { expiresMs } from './index-keys.ts';
import { withKeysInDoubt, withSendIntents, withUnsent } from './keys.ts';
import { withLateResults } from './late-results.ts';
import { isParked, PatternFault, unparked, withParked } from './parking.ts';
import { asPaused } from './pause-rules.ts';
import { awaitsCheckpoint, withProviderResults } from './payments/call-results.ts';
import { attemptStart } from './prepared-starts.ts';
import { withReceiptRule } from './receipts.ts';
import { withRetryLimit } from './retry-limit.ts';
import { retentionTimeMs } from './time-jumps.ts';
import type { TransactionTable } from './transaction-table.ts';
import { timedOut } from './typed-workflows/cancellation.ts';
import { notifyChildren } from './typed-workflows/children.ts';

export interface AdvanceContext {
  readonly state: MutableState;
  readonly table: TransactionTable;
  readonly patterns: Patterns;
  readonly timeMs: number;
  /** How far `timeMs`, the log's timestamp, is ahead of wall-clock time. */
  readonly aheadOfWallMs?: number;
  readonly term: number;
}

type AdvanceCommand = Extract<Command, { readonly kind: 'advance' }>;
type PostponeCommand = Extract<Command, { readonly kind: 'postpone' }>;
type ParkCommand = Extract<Command, { readonly kind: 'park' }>;

/** Returns the fault of the pattern, if it had one (A5). */
export function advance(
  context: AdvanceContext & BuildContext,
  command: AdvanceCommand,
): PatternFault | undefined {
  const stored = context.table.load(command.gid);
  // The transaction was deleted meanwhile: there is nothing to record.
  if (stored === undefined) return undefined;
  const { definition } = stored;
  const start =
    preparedStartOf(definition) && command.results.find(({ row }) => isStartRow(definition, row));
  if (start === undefined) return record(context, stored, command);
  // The scheduler only reports that the start is due. This command attempts the start, and so
  // determines its result (prepared-starts.ts).
  const results = command.results.filter((result) => result !== start);
  const fault = record(context, stored, { ...command, results, decision: undefined });
  const message = fault === undefined ? context.table.load(command.gid) : undefined;
  if (message !== undefined) attemptStart(context, message, start);
  return fault;
}

function record(
  context: AdvanceContext,
  stored: Transaction,
  command: AdvanceCommand,
): PatternFault | undefined {
  const { table, timeMs } = context;
  const pattern = context.patterns[stored.definition.kind];
  if (pattern === undefined) throw new Error(`${stored.definition.type} has no pattern`);
  let after = stored;
  try {
    // Updates for calls with an idempotency key: which were not sent, and which are about to be.
    const { keys } = command;
    const known = keys === undefined ? stored : withUnsent(stored, keys, context.term);
    after = recordResults(known, command.results, pattern, context);
    after = withLateResults(known, after, command.results);
    after = withProviderResults(context, known, after, command.results);
    const decision =
      command.decision !== undefined && after.state.status === command.expectStatus
        ? pattern.checkDecision(
            after,
            withAllStepsCompensated(context.state, after, command.decision),
            timeMs,
          )
        : undefined;
    if (decision !== undefined) after = withDecision(context, after, decision);
    if (keys !== undefined && after.state.status === command.expectStatus)
      after = withSendIntents(after, keys, context);
    if (command.retries > 0 && after !== stored) {
      const { definition, state } = after;
      const retryCount = state.retryCount + command.retries;
      after = { definition, state: { ...state, retryCount } };
    }
    if (after === stored) {
      if (stored.definition.kind === 'typedWorkflow') notifyChildren(context, stored);
      return undefined;
    }
    const next = isParked(stored, timeMs) ? after : unparked(after);
    table.save(stored, withRetryLimit(stored, next, command.results));
    return undefined;
  } catch (error) {
    if (!(error instanceof PatternFault)) throw error;
    // If it is parked already, the parking is not extended: the error recurs only because the
    // leader retries what could not be recorded.
    const staysParked = isParked(stored, timeMs) && after.state.status === stored.state.status;
    const parked = staysParked ? after : withParked(after, { reason: error.reason, timeMs });
    if (parked !== stored) table.save(stored, parked);
    return error;
  }
}

function withDecision(
  context: AdvanceContext,
  stored: Transaction,
  decision: Decision,
): Transaction {
  // The leader begins the rollback of a typed workflow only at its timeout.
  return decision.to === 'aborting' && stored.definition.kind === 'typedWorkflow'
    ? timedOut(context, stored, decision.reason)
    : decide(stored, decision, context.timeMs);
}

function recordResults(
  stored: Transaction,
  results: readonly BranchResult[],
  pattern: Pattern,
  context: AdvanceContext,
): Transaction {
  const { timeMs, term } = context;
  const { definition, state } = stored;
  const branches = [...state.branches];
  let intervalMs = state.intervalMs;
  let changed = false;
  for (const result of results) {
    const op = definition.branches[result.row]?.op;
    const progress = branches[result.row];
    if (op === undefined || progress === undefined) continue;
    if (isSuperseded(stored, result)) continue;
    const how = {
      timeMs,
      rowCount: branches.length,
      ended: awaitsCheckpoint(stored, result.row)
        ? undefined
        : finalRowStatus(pattern, op, result.outcome),
      // A workflow that records progress during its callback moves `retryAtMs` later. Keep that
      // time if the leader has planned an earlier retry.
      leasedUntilMs: op === 'callback' ? progress.retryAtMs : undefined,
      dropsValues: state.status === 'aborting' && result.term !== term && !progress.key,
    };
    const next = recordResult(
      progress,
      withReceiptRule(context.state, stored, result.row, result),
      how,
    );
    if (next === undefined) continue;
    changed = true;
    branches[result.row] = withSkippedWork(stored, result, next);
    intervalMs = next.status === 'prepared' ? next.intervalMs : definition.baseIntervalMs;
    if (state.status === 'aborting')
      markUndoRequired(branches, pattern.compensationOf(stored, result.row));
  }
  if (!changed) return stored;
  const draft = draftOf(state);
  draft.branches = branches;
  draft.intervalMs = intervalMs;
  draft.updateTimeMs = timeMs;
  return { definition, state: draft };
}

/**
 * Marks a compensation that its barrier has skipped, because the action's only work was a message's
 * local transaction, which leaves no barrier record. That step is not undone.
 */
function withSkippedWork(
  stored: Transaction,
  { row, receipt }: BranchResult,
  progress: BranchProgress,
): BranchProgress {
  const isCompensated =
    progress.status === 'succeed' && isCompensation(stored.definition.branches[row]?.op);
  return isCompensated && skipsWork(stored.state.branches[actionRowOf(stored, row)], receipt)
    ? { ...progress, details: { ...progress.details, hasSkippedWork: true } }
    : progress;
}

function markUndoRequired(branches: BranchProgress[], row: number | undefined): void {
  const progress = row === undefined ? undefined : branches[row];
  if (row === undefined || progress === undefined || progress.isUndoRequired) return;
  branches[row] = { ...progress, isUndoRequired: true };
}

export function decide(
  { definition, state }: Transaction,
  decision: Decision,
  timeMs: number,
): Transaction {
  const deferred =
    decision.to === 'aborting'
      ? withRollbackDeferred({ definition, state }, decision.reason, timeMs)
      : undefined;
  if (deferred !== undefined) return deferred;
  const draft = draftOf(state);
  draft.status = decision.to;
  draft.updateTimeMs = timeMs;
  switch (decision.to) {
    case 'submitted':
      break;
    case 'succeed':
      draft.finishTimeMs = timeMs;
      break;
    case 'failed':
      draft.rollbackTimeMs = timeMs;
      if (decision.reason !== '') draft.rollbackReason = bounded(decision.reason);
      // Only the client can undo the steps of a dtm-style workflow. So an expired one is marked as
      // forced, which shows its steps as not undone.
      if (definition.kind === 'dtmWorkflow')
        draft.forced = { by: 'expiry', reason: draft.rollbackReason };
      break;
    case 'aborting': {
      const branches = [...state.branches];
      for (const row of decision.compensate) markUndoRequired(branches, row);
      draft.branches = branches;
      draft.rollbackReason = bounded(decision.reason);
    }
  }
  return { definition, state: draft };
}

export function park(context: AdvanceContext, command: ParkCommand): void {
  const { table, timeMs } = context;
  const stored = table.load(command.gid);
  if (stored === undefined || isFinal(stored.state.status)) return;
  const { reason, untilMs } = command;
  // The previous leader, or the retry limit, may have parked it already.
  const after = isParked(stored, timeMs)
    ? withKeysInDoubt(stored)
    : withParked(stored, { reason, untilMs, timeMs });
  if (after !== stored) table.save(stored, after);
}

/** Changes only the transaction's due time, and its mark if a rule pauses it. */
export function postpone(context: AdvanceContext, command: PostponeCommand): void {
  const { table, timeMs } = context;
  const stored = table.load(command.gid);
  const { expectStatus, untilMs } = command;
  if (stored?.state.status !== expectStatus || isFinal(expectStatus) || isParked(stored, timeMs)) {
    return;
  }
  const after = command.isPaused === true ? asPaused(context, stored) : stored;
  if (after !== undefined) table.save(stored, after, { dueMs: untilMs });
}

/** Deletes an expired transaction (A4). All chunks of a large one are deleted together. */
export function purge(context: AdvanceContext, gid: string, jumps: readonly TimeJump[]): void {
  const { table } = context;
  const stored = table.loadToRemove(gid);
  const expiry = stored === undefined ? undefined : expiresMs(stored);
  if (stored === undefined || expiry === undefined) return;
  if (expiry > retentionTimeMs(jumps, endedMs(stored.state), context)) return;
  table.remove(stored);
}

function bounded(reason: string): string {
  return truncateText(reason, REASON_BYTES_MAX);
}
