// A compact summary of each unfinished transaction, and the totals over all of them. Pure.

import { type Blocker, blockersOf, overdueAtMs, plannedActions } from '../descriptions/index.ts';
import {
  isFinal,
  nameOfTransaction,
  RouteNames,
  type Transaction,
  type TransactionStatus,
} from '../transaction/index.ts';
import type { QueryContext } from './context.ts';

interface Sample {
  readonly gid: string;
  readonly createdMs: number;
}

/** Describes one transaction, or several that are alike. Then the gid is that of the oldest. */
export interface Summary extends Sample {
  readonly status: TransactionStatus;
  /** The transaction's name. It is set only if the transaction is stuck, or can be. */
  readonly name: string | undefined;
  /**
   * The failed, overdue or parked calls that make the transaction stuck: one for each target
   * service, path, error kind and exception site.
   */
  readonly blockers: readonly Blocker[];
  /** These count only while calls to their target are held back, as by an operator's pause. */
  readonly ifHeld: readonly Blocker[];
  /** From this time on the summary may be stale, even if the transaction has not changed. */
  readonly validUntilMs: number;
  /** Of several transactions: their number, and the oldest of them. */
  readonly several?: { readonly count: number; readonly samples: readonly Sample[] };
}

interface StuckGroup {
  readonly target: string;
  /** The URL path with `*` in place of its ids, or the gRPC method. */
  readonly route: string;
  /** The path of one of the group's calls. The same pauses and rate limits apply to all of them. */
  readonly path: string;
  readonly errorKind: string;
  readonly thrownAt: string | undefined;
  count: number;
  attemptsMax: number;
  /** Since when its longest-stuck call has been stuck. */
  sinceMs: number;
  nextTryMs: number | undefined;
  /** Some names of its transactions, the first in alphabetical order. */
  readonly names: string[];
  /** Sample transactions, the oldest first. */
  readonly samples: Sample[];
}

/** Totals over the unfinished transactions, with the stuck ones grouped by service and error. */
export interface Tally {
  readonly byStatus: Readonly<Record<TransactionStatus, number>>;
  /** When the oldest was created. It is infinite if there is none. */
  readonly oldestMs: number;
  readonly stuckCount: number;
  readonly oldestStuckMs: number;
  /** The groups, the largest first. */
  readonly groups: readonly Readonly<StuckGroup>[];
}

interface TargetGroups {
  readonly names: RouteNames;
  readonly prefixes: readonly string[];
  readonly routeOfPath: Map<string, string>;
  readonly byKey: Map<string, StuckGroup>;
}

const ROUTE_NAMES_MAX = 64;
const SAMPLES_MAX = 5;
const VALID_MS_MIN = 1_000;
const NONE: readonly Blocker[] = [];

/** Returns undefined if the transaction has ended. */
export function summaryOf(transaction: Transaction, nowMs: number): Summary | undefined {
  const { gid, status, createTimeMs } = transaction.state;
  if (isFinal(status)) return undefined;
  const possible = blockersOf(transaction, nowMs, () => true);
  const haveAllFailed = possible.every(({ errorKind }) => errorKind !== 'not_called');
  const seen = new Set<string>();
  const distinct = (all: readonly Blocker[]): readonly Blocker[] => {
    const kept = all.filter((blocker) => {
      const key = causeOf(blocker);
      const isNew = !seen.has(key);
      seen.add(key);
      return isNew;
    });
    // `slice` drops the array's spare capacity, which adds up over many summaries.
    return kept.length === 0 ? NONE : kept.slice();
  };
  const blockers = distinct(haveAllFailed ? possible : blockersOf(transaction, nowMs));
  const ifHeld = distinct(possible);
  // Even without a state change, a first call becomes due, and then overdue.
  let validUntilMs = Number.POSITIVE_INFINITY;
  if (ifHeld.length > 0) validUntilMs = Math.max(overdueAtMs(transaction), nowMs + VALID_MS_MIN);
  else if (possible.length === 0)
    validUntilMs = plannedActions(transaction, nowMs)?.waitUntilMs ?? validUntilMs;
  const name = possible.length === 0 ? undefined : nameOfTransaction(transaction.definition);
  return { gid, status, createdMs: createTimeMs, name, blockers, ifHeld, validUntilMs };
}

function causeOf({ target, path, errorKind, thrownAt = '' }: Blocker): string {
  return `${errorKind} ${target} ${path} ${thrownAt}`;
}

/** Merges the summaries of single transactions that have the same status, name and causes. */
export function mergeAlike(summaries: Iterable<Summary>): readonly Summary[] {
  const alike = new Map<string, [Summary, ...Summary[]]>();
  for (const summary of summaries) {
    const { status, name, blockers, ifHeld } = summary;
    const key = JSON.stringify([status, name, blockers.map(causeOf), ifHeld.map(causeOf)]);
    if (alike.get(key)?.push(summary) === undefined) alike.set(key, [summary]);
  }
  return [...alike.values()].map((all) => (all.length === 1 ? all[0] : merge(all)));
}

function merge(alike: [Summary, ...Summary[]]): Summary {
  const [oldest] = alike.sort(byAge);
  const mergeBlockers = (list: 'blockers' | 'ifHeld'): readonly Blocker[] =>
    oldest[list].map((first, at) => {
      const all = alike.map((summary) => summary[list][at] ?? first);
      const nextTriesMs = all.flatMap(({ nextTryMs }) => nextTryMs ?? []);
      return {
        ...first,
        sinceMs: Math.min(...all.map(({ sinceMs }) => sinceMs)),
        attemptCount: Math.max(...all.map(({ attemptCount }) => attemptCount)),
        nextTryMs: nextTriesMs.length === 0 ? undefined : Math.min(...nextTriesMs),
      };
    });
  return {
    ...oldest,
    blockers: mergeBlockers('blockers'),
    ifHeld: mergeBlockers('ifHeld'),
    validUntilMs: Math.min(...alike.map(({ validUntilMs }) => validUntilMs)),
    several: { count: alike.length, samples: alike.slice(0, SAMPLES_MAX) },
  };
}

function byAge(a: Sample, b: Sample): number {
  return a.createdMs - b.createdMs || (a.gid < b.gid ? -1 : 1);
}

export function tallyOf(
  summaries: Iterable<Summary>,
  { isThrottled, prefixesOf }: Pick<QueryContext, 'isThrottled' | 'prefixesOf'>,
): Tally {
  const byStatus = { prepared: 0, submitted: 0, aborting: 0, succeed: 0, failed: 0 };
  const byTarget = new Map<string, TargetGroups>();
  let oldestMs = Number.POSITIVE_INFINITY;
  let oldestStuckMs = oldestMs;
  let stuckCount = 0;
  for (const summary of summaries) {
    const { status, createdMs, name, blockers, ifHeld, several } = summary;
    const { count, samples } = several ?? { count: 1, samples: [summary] };
    byStatus[status] += count;
    oldestMs = Math.min(oldestMs, createdMs);
    const all =
      ifHeld.length === 0
        ? blockers
        : blockers.concat(ifHeld.filter(({ target, path }) => isThrottled(target, path)));
    if (all.length === 0) continue;
    stuckCount += count;
    oldestStuckMs = Math.min(oldestStuckMs, createdMs);
    const counted = all.length === 1 ? undefined : new Set<StuckGroup>();
    for (const blocker of all) {
      const group = groupOf(byTarget, blocker, prefixesOf);
      if (counted?.has(group) === true) continue;
      counted?.add(group);
      add(group, blocker, count);
      for (const sample of samples) addSample(group, sample);
      if (name !== undefined) addName(group, name);
    }
  }
  const groups = [...byTarget.values()].flatMap(({ byKey }) => [...byKey.values()]);
  const keyOf = ({ target, errorKind, route, thrownAt = '' }: StuckGroup): string =>
    target + errorKind + route + thrownAt;
  groups.sort((a, b) => b.count - a.count || (keyOf(a) < keyOf(b) ? -1 : 1));
  return { byStatus, oldestMs, stuckCount, oldestStuckMs, groups };
}

function groupOf(
  byTarget: Map<string, TargetGroups>,
  { target, path, errorKind, thrownAt }: Blocker,
  prefixesOf: QueryContext['prefixesOf'],
): StuckGroup {
  const groups = byTarget.get(target) ?? {
    names: new RouteNames(() => ROUTE_NAMES_MAX),
    prefixes: prefixesOf?.(target) ?? [],
    routeOfPath: new Map<string, string>(),
    byKey: new Map<string, StuckGroup>(),
  };
  byTarget.set(target, groups);
  const route = groups.routeOfPath.get(path) ?? groups.names.routeOf(path, groups.prefixes);
  if (groups.routeOfPath.size < ROUTE_NAMES_MAX) groups.routeOfPath.set(path, route);
  const key = `${errorKind} ${route} ${thrownAt ?? ''}`;
  const known = groups.byKey.get(key);
  if (known !== undefined) return known;
  const group = {
    target,
    route,
    path,
    errorKind,
    thrownAt,
    count: 0,
    attemptsMax: 0,
    sinceMs: Number.POSITIVE_INFINITY,
    nextTryMs: undefined,
    names: [],
    samples: [],
  };
  groups.byKey.set(key, group);
  return group;
}

function add(group: StuckGroup, blocker: Blocker, count: number): void {
  const { attemptCount, nextTryMs } = blocker;
  group.count += count;
  group.sinceMs = Math.min(group.sinceMs, blocker.sinceMs);
  group.attemptsMax = Math.max(group.attemptsMax, attemptCount);
  if (nextTryMs !== undefined) group.nextTryMs = Math.min(group.nextTryMs ?? nextTryMs, nextTryMs);
}

function addSample({ samples }: StuckGroup, { gid, createdMs }: Sample): void {
  if (createdMs > (samples[SAMPLES_MAX - 1]?.createdMs ?? createdMs)) return;
  samples.push({ gid, createdMs });
  samples.sort(byAge).splice(SAMPLES_MAX);
}

function addName({ names }: StuckGroup, name: string): void {
  if (name > (names[SAMPLES_MAX - 1] ?? name) || names.includes(name)) return;
  names.push(name);
  names.sort().splice(SAMPLES_MAX);
}
