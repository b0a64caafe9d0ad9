// Counts stuck transactions on the leader, grouped by target service and error kind. Pure.
//
// Failed branch calls, check-backs (which ask a message's sender whether it committed) and workflow
// callbacks all count; dtm alerts on branches only (docs/internals/protocol.md §12.36). The tally receives
// only the transactions that change or that the scheduler loads anyway, so it causes no reads.

import { needsResolution } from '../../shared/responses/error-kinds.ts';
import type { AlertExample } from '../admin/index.ts';
import { errorKindOf, isFailing } from '../descriptions/index.ts';
import { isParkedCall } from '../patterns/index.ts';
import {
  type BranchProgress,
  calledTargetOf,
  isFinal,
  lastAttempt,
  NO_RECEIPT_KIND,
  type Transaction,
  truncateText,
  withoutUserInfo,
} from '../transaction/index.ts';
import type { AlertsConfig } from './types.ts';

/** Beyond this many groups, all further targets and error kinds share one overflow group. */
const GROUPS_MAX = 250;
/** The error kind of the overflow group. */
export const OVERFLOW_KIND = 'many';
/**
 * Once this many transactions are tracked, a group grows only to `MEMBERS_MIN`, which is enough for
 * its alert.
 */
const TRANSACTIONS_MAX = 200_000;
const MEMBERS_MIN = 100;
/** Limits on the branch rows (docs/reference/glossary.md) and groups counted for one transaction. */
const ROWS_MAX = 32;
const GROUPS_PER_TRANSACTION_MAX = 4;
const URL_BYTES_MAX = 2_048;

/** The transactions that are stuck on one target service with one kind of error. */
export interface Group {
  readonly target: string;
  readonly errorKind: string;
  /** The group's transactions: the creation time of each, by gid. */
  readonly members: Map<string, number>;
  /**
   * The members that have failed at least `retryLimit` times, have a call with an unknown outcome,
   * or are parked (suspended by their own retry limit, an internal error or a restore).
   */
  readonly persistent: Set<string>;
  example: AlertExample;
  /** The id of the group's open alert. */
  alertId: string | undefined;
  /** The last time at which the group met the condition for an alert. */
  lastFiringMs: number;
}

type Cause = Pick<Group, 'target' | 'errorKind' | 'example'>;
type Rule = Pick<AlertsConfig, 'retryLimit' | 'intervalMsMax'>;

/** Counts stuck transactions by target service and error kind. */
export class Tally {
  readonly #rule: Rule;
  readonly #groups = new Map<string, Group>();
  readonly #groupsOfGid = new Map<string, readonly Group[]>();

  constructor(rule: Rule) {
    this.#rule = rule;
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  /** Drops the groups that have neither members nor an alert, and returns the others. */
  groups(): readonly Group[] {
    for (const [key, { members, alertId }] of this.#groups) {
      if (members.size === 0 && alertId === undefined) this.#groups.delete(key);
    }
    return [...this.#groups.values()];
  }

  groupOf({ target, errorKind, example }: Cause, alertId?: string): Group {
    const key = `${errorKind} ${target}`;
    let group = this.#groups.get(key);
    if (group !== undefined) return group;
    if (this.#groups.size >= GROUPS_MAX && errorKind !== OVERFLOW_KIND && alertId === undefined) {
      return this.groupOf({ target: '', errorKind: OVERFLOW_KIND, example });
    }
    group = {
      target,
      errorKind,
      members: new Map(),
      persistent: new Set(),
      example,
      alertId,
      lastFiringMs: 0,
    };
    this.#groups.set(key, group);
    return group;
  }

  observe(transaction: Transaction): void {
    const { gid, status, parked, branches, createTimeMs } = transaction.state;
    if (this.#groupsOfGid.size > 0) this.#forget(gid);
    if (isFinal(status) || (parked === undefined && !branches.some(hasHadError))) return;
    const joined = new Set<Group>();
    for (const cause of causesOf(transaction, this.#rule)) {
      const group = this.groupOf(cause);
      // A call whose outcome is unknown is not retried, so it never reaches the limit.
      const awaitsOperator =
        parked !== undefined ||
        needsResolution(cause.errorKind) ||
        (cause.errorKind === NO_RECEIPT_KIND && branches.some(isParkedCall));
      const isPersistent = awaitsOperator || cause.example.retryCount >= this.#rule.retryLimit;
      const { size } = isPersistent ? group.persistent : group.members;
      if (this.#groupsOfGid.size >= TRANSACTIONS_MAX && size >= MEMBERS_MIN) continue;
      group.members.set(gid, createTimeMs);
      if (isPersistent) group.persistent.add(gid);
      if (isPersistent || group.persistent.size === 0) group.example = cause.example;
      if (joined.add(group).size === GROUPS_PER_TRANSACTION_MAX) break;
    }
    if (joined.size > 0) this.#groupsOfGid.set(gid, [...joined]);
  }

  clear(): void {
    this.#groups.clear();
    this.#groupsOfGid.clear();
  }

  #forget(gid: string): void {
    for (const { members, persistent } of this.#groupsOfGid.get(gid) ?? []) {
      members.delete(gid);
      persistent.delete(gid);
    }
    this.#groupsOfGid.delete(gid);
  }
}

function hasHadError({ unknownCount }: BranchProgress): boolean {
  return unknownCount > 0;
}

/**
 * Returns the errors that block the transaction. It runs while a log entry is applied, so it does
 * not run the logic of the transaction's pattern (saga, TCC and so on).
 */
function causesOf(transaction: Transaction, rule: Rule): readonly Cause[] {
  const { definition, state } = transaction;
  const { gid, status, parked } = state;
  const causes: Cause[] = [];
  for (const [row, progress] of state.branches.entries()) {
    const last =
      hasHadError(progress) && isFailing(transaction, row) ? lastAttempt(progress) : undefined;
    const errorKind = last === undefined ? undefined : errorKindOf(last);
    if (last === undefined || errorKind === undefined || errorKind === 'ongoing') continue;
    const url = definition.branches[row]?.url ?? '';
    const retryCount =
      definition.branches[row]?.op === 'callback'
        ? callbackErrorsOf(transaction, progress, rule)
        : progress.unknownCount;
    causes.push({
      target: calledTargetOf(definition.protocol, url),
      errorKind: parked === undefined ? errorKind : 'parked',
      example: {
        gid,
        url: truncateText(withoutUserInfo(url), URL_BYTES_MAX),
        status,
        detail: last.detail,
        retryCount,
      },
    });
    if (causes.length === ROWS_MAX) break;
  }
  if (parked === undefined || causes.length > 0) return causes;
  const detail = `it could not be driven: ${parked.reason}`;
  const example = { gid, url: '', status, detail, retryCount: parked.count };
  return [{ target: '', errorKind: 'parked', example }];
}

/**
 * Estimates the failed callbacks since the workflow's last step. Not all attempts are stored, so it
 * also uses the backoff interval: each error doubled it, unless the retry was early or the interval
 * capped (docs/internals/protocol.md §12.16).
 */
function callbackErrorsOf(
  { definition, state }: Transaction,
  { unknownCount, intervalMs, firstAttempts, lastAttempts }: BranchProgress,
  rule: Rule,
): number {
  const baseMs = Math.max(1, definition.baseIntervalMs);
  const lastStepMs = state.branches.at(-1)?.createTimeMs ?? 0;
  const kept = [...firstAttempts, ...lastAttempts];
  const since = kept.filter(({ atMs }) => atMs >= lastStepMs);
  if (since.length === kept.length || intervalMs >= Math.max(rule.intervalMsMax, baseMs))
    return unknownCount;
  const errors = since.filter(({ outcome }) => outcome === 'unknown' || outcome === 'failure');
  return Math.max(errors.length, Math.floor(Math.log2(Math.max(1, intervalMs / baseMs))));
}
