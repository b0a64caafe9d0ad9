// Scans all unfinished transactions for the metrics, which may be slightly stale. Unlike survey.ts
// it is stateless: no hot-path cost, no limit, and no dependence on restarts or snapshots. A
// transaction that changes status during a scan may be counted twice.

import type { Clock } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import {
  awaitedRows,
  type Obstacle,
  obstaclesOf,
  overdueAtMs,
  pathOfRow,
  plannedActions,
  targetOfRow,
} from '../machine/index.ts';
import {
  createTimeOfListingKey,
  gidOfListingOrder,
  type Key,
  listingOrder,
  listRanges,
  type StateReader,
} from '../state/index.ts';
import { readListed } from '../store/index.ts';
import {
  isFinal,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type Transaction,
  type TransactionStatus,
  type TransactionType,
} from '../transaction/index.ts';
import { awakeGids } from './awake.ts';
import type { Circumstances } from './explanation.ts';

export interface BacklogSource {
  /** It changes when a snapshot is installed. */
  readonly reader: () => StateReader;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly circumstances: () => Circumstances;
}

export interface BacklogGroup {
  readonly labels: Readonly<Record<string, string>>;
  count: number;
  oldestAgeMs: number;
}

export interface Trouble {
  /** By status and cause. */
  readonly stuck: readonly BacklogGroup[];
  readonly overdueCount: number;
  readonly overdueMsMax: number;
}

interface Kind {
  readonly status: TransactionStatus;
  readonly type: TransactionType;
}

const STATUSES = TRANSACTION_STATUSES.filter((status) => !isFinal(status));
const KINDS = STATUSES.flatMap((status) => TRANSACTION_TYPES.map((type) => ({ status, type })));
/** A transaction counts under the first one that applies. */
const CAUSES = ['parked', 'failing', 'not_called', 'ongoing'];
const KEYS_AT_ONCE = 1_000;
const READS_AT_ONCE = 16;
const PACE = { workMs: 4, restMs: 16 };

/** By status and pattern. Reads only keys. */
export async function countUnfinished(source: BacklogSource): Promise<readonly BacklogGroup[]> {
  const timeSlice = new TimeSlice(source.clock, PACE);
  const groups: BacklogGroup[] = [];
  for (const kind of KINDS) {
    const group = { labels: { model: kind.type, status: kind.status }, count: 0, oldestAgeMs: 0 };
    for await (const keys of pagesOf(source, kind)) {
      const { nowMs } = source.circumstances();
      for (const key of keys) add(group, nowMs - (createTimeOfListingKey(key) ?? nowMs));
      await timeSlice.yieldIfOver();
    }
    groups.push(group);
  }
  return groups;
}

/** Reads the unfinished transactions, except for sleeping workflows, so it takes much longer than `countUnfinished`. */
export async function findTrouble(source: BacklogSource): Promise<Trouble> {
  const stuck = STATUSES.flatMap((status) =>
    CAUSES.map((cause) => ({ labels: { status, cause }, count: 0, oldestAgeMs: 0 })),
  );
  let overdueCount = 0;
  let overdueMsMax = 0;
  for await (const transaction of unfinished(source)) {
    const now = source.circumstances();
    const { status, createTimeMs } = transaction.state;
    const causes = obstaclesOf(transaction, now.nowMs, now.isHeld).map(causeOf);
    const group = stuck.find(
      ({ labels }) => labels.status === status && causes.includes(labels.cause),
    );
    if (group !== undefined) add(group, now.nowMs - createTimeMs);
    const lateMs = overdueMs(transaction, now);
    if (lateMs > 0) overdueCount += 1;
    overdueMsMax = Math.max(overdueMsMax, lateMs);
  }
  return { stuck, overdueCount, overdueMsMax };
}

function causeOf({ errorKind }: Obstacle): string {
  return CAUSES.includes(errorKind) ? errorKind : 'failing';
}

/** For how long a result should have been recorded. What is held back on purpose is not overdue. */
function overdueMs(transaction: Transaction, now: Circumstances): number {
  const { dueMs = now.nowMs, updateTimeMs } = transaction.state;
  const lateMs = now.nowMs - overdueAtMs(transaction) - Math.max(0, dueMs - updateTimeMs);
  if (lateMs <= 0 || now.isQuarantined) return 0;
  // What only waits for its client is not overdue.
  const planned = plannedActions(transaction, now.nowMs);
  if (planned?.call.length === 0 && planned.record === undefined) return 0;
  const isHeldOnPurpose = (row: number): boolean => {
    const [target, path] = [targetOfRow(transaction, row), pathOfRow(transaction, row)];
    return now.isHeld(target, path) || now.isLimited?.(target, path) === true;
  };
  return awaitedRows(transaction, now.nowMs).some(isHeldOnPurpose) ? 0 : lateMs;
}

function add(group: BacklogGroup, ageMs: number): void {
  group.count += 1;
  group.oldestAgeMs = Math.max(group.oldestAgeMs, ageMs);
}

async function* unfinished(source: BacklogSource): AsyncGenerator<Transaction> {
  const timeSlice = new TimeSlice(source.clock, PACE);
  const read = (gid: string) => readListed(source.reader(), gid);
  for (const kind of KINDS) {
    const isOfKind = (one: Transaction | undefined): one is Transaction =>
      one?.state.status === kind.status && one.state.type === kind.type;
    for await (const gids of suspectsOf(source, kind)) {
      for (let at = 0; at < gids.length; at += READS_AT_ONCE) {
        const found = await Promise.all(gids.slice(at, at + READS_AT_ONCE).map(read));
        yield* found.filter(isOfKind);
        await timeSlice.yieldIfOver();
      }
    }
  }
}

/** Running workflows that fill more than a page are mostly asleep. */
async function* suspectsOf(source: BacklogSource, kind: Kind): AsyncGenerator<readonly string[]> {
  let maySleep = kind.type === 'workflow' && kind.status === 'prepared';
  for await (const keys of pagesOf(source, kind)) {
    if (maySleep && keys.length === KEYS_AT_ONCE) {
      const awake = await awakeGids(source.reader(), source.circumstances().nowMs);
      if (awake !== undefined) {
        yield awake;
        return;
      }
    }
    maySleep = false;
    yield keys.map((key) => gidOfListingOrder(listingOrder(key)));
  }
}

/** Newest first, so new transactions cannot prolong a scan. Retries do not move index keys. */
async function* pagesOf({ reader }: BacklogSource, kind: Kind): AsyncGenerator<readonly Key[]> {
  let range = listRanges({
    ...kind,
    createdFromMs: undefined,
    createdToMs: undefined,
    position: '',
  })?.[0];
  while (range !== undefined) {
    const keys: Key[] = (await reader().range({ ...range, limit: KEYS_AT_ONCE })).map(
      ([key]) => key,
    );
    if (keys.length > 0) yield keys;
    const last = keys[KEYS_AT_ONCE - 1];
    range = last === undefined ? undefined : { gte: `${last}\x00`, lt: range.lt };
  }
}
