// The filter by which operators select transactions, for lists and for jobs (bulk repairs).

import { outcomeOf } from '../patterns/index.ts';
import {
  hasPrefix,
  isFinal,
  isRollback,
  labelsOf,
  nameOfTransaction,
  restartedAs,
  TRANSACTION_STATUSES,
  type Transaction,
  type TransactionStatus,
  type TransactionType,
} from '../transaction/index.ts';
import { awaitedRows, blockersOf, type IsThrottled, pathOfRow, targetOfRow } from './blockers.ts';
import { type FailureKind, failureOf } from './failure.ts';
import { type ShownStatus, shownStatusOf, storedStatusesOf } from './shown-status.ts';

/** All given conditions must hold. A filter can be written as JSON. */
export interface TransactionFilter {
  /** Its stored status, or the one that it is shown with, is among these. */
  readonly statuses?: readonly ShownStatus[] | undefined;
  readonly type?: TransactionType | undefined;
  readonly gidPrefix?: string | undefined;
  readonly name?: string | undefined;
  /** Each is `key=value`, or `key` for any value. */
  readonly labels?: readonly string[] | undefined;
  /**
   * A target service that an unfinished transaction waits for, or that a finished one has called.
   */
  readonly target?: string | undefined;
  /** The path of that call has this prefix. Only with `target`. */
  readonly path?: string | undefined;
  /** The transaction is stuck with this kind of error, and on `target` if that is given. */
  readonly errorKind?: string | undefined;
  readonly stuck?: boolean | undefined;
  /** The transaction has failed with this outcome. A workflow that was restarted has neither. */
  readonly outcome?: 'none' | 'unknown' | undefined;
  /** The transaction is rolling back or has failed, with this kind of failure. */
  readonly failureKind?: FailureKind | undefined;
  /** The reason of its failure contains this text. */
  readonly failureText?: string | undefined;
  /** One of the transaction's branch rows (docs/reference/glossary.md) has at least this many attempts. */
  readonly attemptsMin?: number | undefined;
  /** Both bounds of the creation time are inclusive. */
  readonly createdFromMs?: number | undefined;
  readonly createdToMs?: number | undefined;
}

export function matches(
  filter: TransactionFilter,
  transaction: Transaction,
  nowMs: number,
  isThrottled?: IsThrottled,
): boolean {
  if (!matchesState(filter, transaction) || !matchesNames(filter, transaction)) return false;
  if (!matchesStatus(filter, transaction, nowMs)) return false;
  if (!matchesFailure(filter, transaction) || !matchesOutcome(filter, transaction)) return false;
  const { target, path = '/', errorKind, stuck } = filter;
  if (stuck === false && blockersOf(transaction, nowMs, isThrottled).length > 0) return false;
  if (stuck === true || errorKind !== undefined) {
    return blockersOf(transaction, nowMs, isThrottled).some(
      (one) =>
        one.target === (target ?? one.target) &&
        hasPrefix(one.path, path) &&
        one.errorKind === (errorKind ?? one.errorKind),
    );
  }
  if (target === undefined) return true;
  const { status, branches } = transaction.state;
  const rows = isFinal(status)
    ? branches.flatMap(({ attemptCount }, row) => (attemptCount > 0 ? [row] : []))
    : awaitedRows(transaction, nowMs);
  return rows.some(
    (row) =>
      targetOfRow(transaction, row) === target && hasPrefix(pathOfRow(transaction, row), path),
  );
}

function matchesStatus(
  { statuses }: TransactionFilter,
  transaction: Transaction,
  nowMs: number,
): boolean {
  return (
    statuses === undefined ||
    statuses.includes(transaction.state.status) ||
    statuses.includes(shownStatusOf(transaction, nowMs))
  );
}

function matchesFailure(
  { failureKind, failureText }: TransactionFilter,
  transaction: Transaction,
): boolean {
  if (failureKind === undefined && failureText === undefined) return true;
  const failure = failureOf(transaction);
  return (
    failure !== undefined &&
    failure.kind === (failureKind ?? failure.kind) &&
    transaction.state.rollbackReason.includes(failureText ?? '')
  );
}

function matchesOutcome({ outcome }: TransactionFilter, transaction: Transaction): boolean {
  return (
    outcome === undefined ||
    (transaction.state.status === 'failed' &&
      restartedAs(transaction) === undefined &&
      outcomeOf(transaction) === outcome)
  );
}

function matchesNames(
  { name, labels = [] }: TransactionFilter,
  { definition }: Transaction,
): boolean {
  const storedLabels = labelsOf(definition);
  const hasLabel = (label: string): boolean => {
    const [key = ''] = label.split('=', 1);
    return (
      Object.hasOwn(storedLabels, key) && (label === key || label === `${key}=${storedLabels[key]}`)
    );
  };
  return labels.every(hasLabel) && (name === undefined || name === nameOfTransaction(definition));
}

function matchesState(filter: TransactionFilter, { state }: Transaction): boolean {
  const { type = state.type, gidPrefix = '', attemptsMin = 0 } = filter;
  // Rounded down, to agree with the creation time index, which has whole milliseconds.
  const createdMs = Math.floor(state.createTimeMs);
  return (
    type === state.type &&
    state.gid.startsWith(gidPrefix) &&
    createdMs >= (filter.createdFromMs ?? createdMs) &&
    createdMs <= (filter.createdToMs ?? createdMs) &&
    (attemptsMin === 0 || state.branches.some(({ attemptCount }) => attemptCount >= attemptsMin))
  );
}

/** The stored statuses that a match can have, so that a search reads no other index. */
export function indexedStatusesOf(filter: TransactionFilter): readonly TransactionStatus[] {
  const named = filter.statuses?.flatMap(storedStatusesOf);
  const mustBeStuck = filter.stuck === true || filter.errorKind !== undefined;
  const mustFail = (filter.failureKind ?? filter.failureText ?? filter.outcome) !== undefined;
  return TRANSACTION_STATUSES.filter(
    (status) =>
      named?.includes(status) !== false &&
      !(mustBeStuck && isFinal(status)) &&
      !(mustFail && !isRollback(status)),
  );
}

/**
 * Narrows a filter to unfinished statuses. Such a search is ordered by creation time, and skips
 * finished transactions at no cost.
 */
export function unfinishedOf(filter: TransactionFilter): TransactionFilter {
  const { statuses = ['prepared', 'submitted', 'aborting'] } = filter;
  return { ...filter, statuses: statuses.filter((one) => !storedStatusesOf(one).some(isFinal)) };
}
