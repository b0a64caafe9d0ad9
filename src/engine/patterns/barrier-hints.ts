// What a call tells a service's barrier, which cannot tell a lost record from a call that never came
// (docs/internals/protocol.md §10.7). A receipt is a service's list of the barrier calls that it has recorded.
//
// Invariants
//   BH1. A barrier is told to expect only records that a receipt has listed. So a compensation stays
//        empty where the action used no barrier, or fewer calls of it.
//   BH2. Where a record may exist that no receipt lists, the barrier is told how old it may be.
//   BH3. A service that knows no receipts, and rejects a hint as an unknown parameter, is called
//        without it. A header would not do, because many handlers give a barrier only the URL.

import {
  type Attempt,
  actionRowOf,
  type BarrierHints,
  type BranchProgress,
  defaultsOf,
  EMPTY_RECEIPT,
  lastAttempt,
  MESSAGE_RECEIPT,
  mayHaveTakenEffect,
  stepOptionsOf,
  type Transaction,
} from '../transaction/index.ts';
import { outcomeOf } from './effects.ts';
import { requiresReceipt } from './receipt-rule.ts';
import { isCompensation } from './row-kinds.ts';
import { isPastPivot } from './saga-pivot.ts';

/** A lesser age is not sent, so that ordinary retries have exactly dtm's parameters. */
const AGE_MS_MIN = 3_600_000;

/** How validators reject a parameter, and how a barrier fails on a hint. */
const REJECTIONS: readonly unknown[] = ['http_400', 'http_422'];
const BARRIER_ERROR = 'http_500';

interface Records {
  readonly ids?: string;
  /** The earliest time of a record that `ids` may lack. */
  readonly sinceMs?: number | undefined;
}

/** Undefined if there is nothing to tell. The names are sorted, and come before dtm's. */
export function barrierHintsOf(
  transaction: Transaction,
  row: number,
  nowMs: number,
): BarrierHints | undefined {
  const records = recordsFor(transaction, row);
  const isPivot = isDeduplicatedPivot(transaction, row);
  const isRetried = mayRetryRefusal(transaction, row) && !rejectsHints(transaction, row, 0);
  const outcome = rollbackOutcomeFor(transaction, row);
  if (records === undefined && !isPivot && !isRetried && !outcome) return undefined;
  const { ids = '', sinceMs = nowMs } = records ?? {};
  const oldMs = sinceMs + leastAgeMs(transaction, row);
  const isOld = nowMs >= oldMs && !rejectsHints(transaction, row, oldMs);
  const isReused = mayUndoEarlierWorkflow(transaction, row) && !rejectsHints(transaction, row, 0);
  const hints = {
    ...(isOld && { barrier_age: String(Math.ceil((nowMs - sinceMs) / 1_000)) }),
    ...(ids !== '' && { barrier_ids: ids }),
    ...(isPivot && { barrier_pivot: '1' }),
    ...(isRetried && { barrier_retried: '1' }),
    ...(isReused && { barrier_reused: '1' }),
    ...(outcome && { cleanup_outcome: outcome }),
  };
  return Object.keys(hints).length === 0 ? undefined : hints;
}

function isDeduplicatedPivot({ state }: Transaction, row: number): boolean {
  const call = state.branches[row]?.key?.call;
  return call?.isPivot === true && call.deduplication !== undefined;
}

/** A cleanup runs after all compensations, so it can learn whether effects remain. */
function rollbackOutcomeFor(transaction: Transaction, row: number): string | undefined {
  const isCleanup = transaction.state.branches[row]?.details?.isCleanup === true;
  return isCleanup && !rejectsHints(transaction, row, 0) ? outcomeOf(transaction) : undefined;
}

/**
 * The least age that is sent as a hint. The retry of an action that needs a receipt gets any age,
 * because its handler validates the payload as of that time, so that dates in it cannot expire.
 */
function leastAgeMs(transaction: Transaction, row: number): number {
  const isAction = transaction.definition.branches[row]?.op === 'action';
  const hasDefaults = defaultsOf(transaction) !== undefined;
  return isAction && hasDefaults && requiresReceipt(transaction, row) ? 1 : AGE_MS_MIN;
}

/** Whether a 409 may not end this action of a saga, so that a barrier must not make it final. */
function mayRetryRefusal(transaction: Transaction, row: number): boolean {
  const { type, options, branches } = transaction.definition;
  if (options.extensions === undefined || type !== 'saga' || branches[row]?.op !== 'action')
    return false;
  const rule = stepOptionsOf(transaction.definition, row)?.outcome ?? options.extensions.outcome;
  return rule?.ongoing?.includes(409) === true || isPastPivot(transaction, row);
}

/**
 * Under a reused gid, a barrier may have skipped the step, whose effect is then the first
 * workflow's.
 */
function mayUndoEarlierWorkflow({ definition, state }: Transaction, row: number): boolean {
  return state.lineage?.sharesBarrierRows === true && isCompensation(definition.branches[row]?.op);
}

/**
 * BH3, for a hint that is sent from `fromMs` on. The first response decides, so that a gateway's
 * later 400 does not overrule a barrier's error.
 */
function rejectsHints(transaction: Transaction, row: number, fromMs: number): boolean {
  const { branches } = transaction.state;
  const [own, action] = [branches[row], branches[actionRowOf(transaction, row)]];
  if (hasReceipt(own) || hasReceipt(action)) return false;
  const first = attemptsOf(own)
    .map(({ atMs, error }) => (atMs >= fromMs ? error?.kind : undefined))
    .find((kind) => kind === BARRIER_ERROR || REJECTIONS.includes(kind));
  return REJECTIONS.includes(first);
}

export function attemptsOf(progress: BranchProgress | undefined): readonly Attempt[] {
  return progress?.firstAttempts.concat(progress.lastAttempts) ?? [];
}

export function hasReceipt(progress: BranchProgress | undefined): boolean {
  return [progress?.details, ...attemptsOf(progress)].some((one) => one?.receipt !== undefined);
}

/** A compensation depends on the records of its action, and a repeat on its own. */
function recordsFor(transaction: Transaction, row: number): Records | undefined {
  const op = transaction.definition.branches[row]?.op;
  const progress = transaction.state.branches[row];
  if (progress === undefined) return undefined;
  if (op === 'action' || op === 'confirm' || progress.details?.isCleanup === true)
    return progress.attemptCount === 0 ? undefined : recordsOf(transaction, row, false);
  // The initiator makes a try, or a message's local transaction, after this row is created.
  if (op === 'cancel' || op === 'msg') return { sinceMs: progress.createTimeMs };
  return isCompensation(op)
    ? recordsOf(transaction, actionRowOf(transaction, row), true)
    : undefined;
}

function recordsOf(transaction: Transaction, row: number, isUndone: boolean): Records | undefined {
  const progress = transaction.state.branches[row];
  if (progress === undefined || transaction.definition.branches[row]?.url === '') return undefined;
  const attempts = attemptsOf(progress);
  const final = finalReceiptOf(progress);
  const listed = [final, ...attempts.map(({ receipt }) => receipt)].flatMap(idsIn);
  const ids = [...new Set(listed)].sort().join('.');
  if (idsIn(final).length > 0 || isResolved(transaction, row)) return { ids };
  const startMs = startMsOf(transaction, row);
  // A worker's success is no attempt, and a call in flight is not recorded.
  const mayHaveRunLast = isUndone && final === undefined && progress.status !== 'failed';
  const lastMs = mayHaveRunLast ? (attempts.at(-1)?.atMs ?? startMs) : undefined;
  return { ids, sinceMs: firstDoubtMs(progress, attempts, startMs) ?? lastMs };
}

function idsIn(receipt = EMPTY_RECEIPT): readonly string[] {
  return receipt === EMPTY_RECEIPT || receipt === MESSAGE_RECEIPT ? [] : receipt.split('.');
}

export function finalReceiptOf(progress: BranchProgress): string | undefined {
  const last = lastAttempt(progress);
  const isFinal = last?.outcome === 'success' || last?.outcome === 'failure';
  return progress.details?.receipt ?? (isFinal ? last.receipt : undefined);
}

/** An operator's word ends the doubt about unlisted records. */
function isResolved({ state }: Transaction, row: number): boolean {
  const isOpen = state.branches[row]?.status === 'prepared';
  return (
    !isOpen &&
    state.repairs?.some((one) => one.action === 'resolve-branch' && one.row === row) === true
  );
}

/** The row was not called earlier. A sequential saga's previous action is two rows back. */
function startMsOf({ definition, state }: Transaction, row: number): number {
  const isSequential = definition.type === 'saga' && !definition.concurrent;
  const previous = isSequential ? state.branches[row - 2] : undefined;
  return previous?.firstAttempts[0]?.atMs ?? state.branches[row]?.createTimeMs ?? 0;
}

/** The earliest time at which an attempt may have left a record that no receipt lists. */
function firstDoubtMs(
  { unknownCount }: BranchProgress,
  attempts: readonly Attempt[],
  startMs: number,
): number | undefined {
  const hasDropped = attempts.filter(({ outcome }) => outcome === 'unknown').length < unknownCount;
  for (const [at, one] of attempts.entries()) {
    const previous = attempts[at - 1];
    const followsGap = hasDropped && one.attempt > (previous?.attempt ?? 0) + 1;
    // A lost run is recorded only when the next one begins.
    if (followsGap || one.error?.kind === 'lease_lost') return previous?.atMs ?? startMs;
    const isListed = one.outcome !== 'unknown' && one.receipt !== undefined;
    if (!isListed && mayHaveTakenEffect(one)) return one.atMs;
  }
  return undefined;
}
