// The invariants that each stored version of a transaction must satisfy: KD1 for its kind, and PV1
// to PV4 and PV7 for its pivots. The other pivot invariants span a family, so combined/oracle.ts
// checks them by their effects.
//
// The simulator and the tests assert them. A node does not, because a record of an earlier release
// must not stop it. This file reads the rows itself, so that it shares no fault with pivots.ts.

import type { AppliedEntry } from '../../src/engine/commands/index.ts';
import { isHeld } from '../../src/engine/execution/index.ts';
import { createPatterns, NO_UNCOMMITTED_PROGRESS } from '../../src/engine/patterns/index.ts';
import type {
  BranchDefinition,
  BranchProgress,
  Transaction,
} from '../../src/engine/transaction/index.ts';
import { isFinal } from './transitions.ts';
import { InvariantViolated } from './violation.ts';

type Row = BranchDefinition & BranchProgress;

const PATTERNS = createPatterns();
/** Longer than any lease or backoff. */
const YEAR_MS = 365 * 86_400_000;

/** @throws InvariantViolated */
export function checkRecords({ changes }: AppliedEntry): void {
  for (const { after } of changes) if (after !== undefined) checkRecord(after);
}

/** @throws InvariantViolated */
export function checkRecord(transaction: Transaction): void {
  const [violation] = violationsOf(transaction);
  if (violation !== undefined)
    throw new InvariantViolated('RECORD', `${transaction.state.gid} violates ${violation}`);
}

function* violationsOf(transaction: Transaction): Generator<string, void> {
  const { definition, state } = transaction;
  const ofWorkflow = definition.branches[0]?.op === 'resume' ? 'typedWorkflow' : 'dtmWorkflow';
  if (definition.kind !== (definition.type === 'workflow' ? ofWorkflow : definition.type))
    yield `KD1: its rows do not fit the kind ${definition.kind}`;
  const isPending = state.lineage?.pendingCancellation !== undefined;
  if (!isPending && !state.branches.some((row) => isPivot(row) || row.details?.pivot)) return;
  const rows = state.branches.map((progress, at) => ({ ...definition.branches[at]!, ...progress }));
  if (rows.some(isInDoubt)) yield* rollbackWaits(transaction, rows);
  if (!isFinal(state.status)) yield* successCommits(transaction, rows);
  if (definition.kind === 'saga') yield* sagaGoesForward(transaction, rows);
  if (isPending && !isHeld(transaction)) yield* cancellationWaits(transaction, rows);
}

function isPivot({ key }: BranchProgress): boolean {
  return key?.call.isPivot === true;
}

function hasSucceeded(row: Row): boolean {
  return isPivot(row) && row.status === 'succeed';
}

/** A pivot that may have been sent and has no result, or the join of a child with an open pivot. */
function isInDoubt(row: Row): boolean {
  if (row.status !== 'prepared') return false;
  if (isPivot(row)) return row.key?.sinceMs !== undefined;
  return row.details?.pivot === 'open' && row.details.isInherited !== true;
}

/** The open pivot of a child that was stopped by force counts as passed: it never gets a result. */
function hasChildPassed({ status, details }: Row): boolean {
  if (details?.pivot === undefined || details.isInherited === true) return false;
  return details.pivot === 'passed' || status !== 'prepared';
}

function isCompensation({ op }: Row): boolean {
  return op === 'compensate' || op === 'rollback';
}

function* rollbackWaits(transaction: Transaction, rows: readonly Row[]): Generator<string, void> {
  const { definition, state } = transaction;
  if (state.status === 'failed' && state.forced === undefined)
    yield 'PV1: its rollback has ended while a pivot is in doubt';
  if (state.status !== 'aborting') return;
  const laterMs = state.updateTimeMs + YEAR_MS;
  const { call } = PATTERNS[definition.kind]!.next(transaction, laterMs, NO_UNCOMMITTED_PROGRESS);
  for (const row of call.map((at) => rows[at]!).filter(isCompensation))
    yield `PV1: it would compensate ${row.branchId} while a pivot is in doubt`;
}

function* successCommits(
  { definition }: Transaction,
  rows: readonly Row[],
): Generator<string, void> {
  const last = rows.findLastIndex(hasSucceeded);
  if (last < 0) return;
  if (rows[last]?.isCommitted !== true) yield 'PV2: its successful pivot is not committed';
  // The rows of a concurrent saga are not in the order of its steps.
  const covered = definition.kind === 'saga' ? rows : rows.slice(0, last);
  for (const { op, status, branchId, isCommitted } of covered) {
    if (op !== 'action' || status !== 'succeed') continue;
    const undo = rows.find((row) => isCompensation(row) && row.branchId === branchId);
    if (undo?.status !== 'prepared' || (undo.op === 'compensate' && undo.url === '')) continue;
    if (isCommitted !== true || undo.isUndoRequired)
      yield `PV2: ${branchId} can still be undone after the pivot has succeeded`;
  }
}

function* sagaGoesForward({ state }: Transaction, rows: readonly Row[]): Generator<string, void> {
  const pivot = rows.find(isPivot);
  if (pivot === undefined) return;
  // A restore can put the pivot in doubt after the decision.
  const isRestored = pivot.key?.originMs !== undefined;
  if (state.status === 'aborting' && !isRestored && (isInDoubt(pivot) || hasSucceeded(pivot)))
    yield 'PV3: it rolls back although its pivot may have succeeded';
  const hasRefusal = rows.some(({ status }) => status === 'failed');
  if (state.status === 'submitted' && hasSucceeded(pivot) && hasRefusal)
    yield 'PV4: a step has failed for good after the pivot';
}

function* cancellationWaits({ state }: Transaction, rows: readonly Row[]): Generator<string, void> {
  const hasPassed =
    state.lineage?.isPastPivot === true ||
    rows.some((row) => hasSucceeded(row) || hasChildPassed(row));
  // A child's ending also waits for its relatives, and a restored workflow's for a lost pivot.
  const {
    pendingCause = 'tryCancel',
    parent,
    hasReturned,
    mayFollowLostPivot,
  } = state.lineage ?? {};
  const isRunning = state.status === 'prepared' && hasReturned !== true;
  const isDropped = pendingCause === 'tryCancel' || pendingCause === 'exhausted';
  const mayPass = parent !== undefined || rows.some(isInDoubt);
  const waits = isDropped
    ? mayPass && !hasPassed
    : mayPass || hasPassed || mayFollowLostPivot === true;
  if (!isRunning || !waits) yield 'PV7: its ending is still pending, although it could be decided';
}
