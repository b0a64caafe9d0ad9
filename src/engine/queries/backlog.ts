// Scans the unfinished transactions for the metrics, which may be slightly stale. Unlike
// unfinished-counter.ts it keeps no transaction in memory, and scans any number of them. If there
// are many workflows, the sleeping ones are not read: open-workflows.ts counts them. A transaction
// that changes status during a scan may be counted twice.

import type { Clock } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import {
  awaitedRows,
  type Blocker,
  blockersOf,
  overdueAtMs,
  pathOfRow,
  plannedActions,
  targetOfRow,
} from '../descriptions/index.ts';
import { createTimeOfListingKey, type StateReader } from '../state/index.ts';
import { readListed } from '../store/index.ts';
import { isFinal, TRANSACTION_STATUSES, type Transaction } from '../transaction/index.ts';
import {
  awakeGids,
  listingScans,
  maySleep,
  pagesOf,
  type StatusAndType,
  UNFINISHED_KINDS,
} from './awake.ts';
import type { QueryContext } from './context.ts';
import { MANY_WORKFLOWS, type OpenWorkflows } from './open-workflows.ts';

export interface BacklogSource {
  /** The reader changes when a snapshot is installed. */
  readonly reader: () => StateReader;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly queryContext: () => QueryContext;
}

export interface UnfinishedSource extends BacklogSource {
  /** The counter of open workflows. It is replaced together with `reader`. */
  readonly workflows: () => OpenWorkflows;
}

export interface BacklogGroup {
  readonly labels: Readonly<Record<string, string>>;
  count: number;
  oldestAgeMs: number;
}

type Counts = Omit<BacklogGroup, 'labels'>;

export interface StuckStats {
  /** The stuck transactions, grouped by status and cause. */
  readonly stuck: readonly BacklogGroup[];
  readonly overdueCount: number;
  readonly overdueMsMax: number;
}

const STATUSES = TRANSACTION_STATUSES.filter((status) => !isFinal(status));
/**
 * A transaction counts under the first cause that applies. `parked`: suspended after a retry limit
 * or an internal error.
 */
const CAUSES = ['parked', 'failing', 'not_called', 'ongoing'];
const READ_CONCURRENCY = 16;
const PACE = { workMs: 4, pauseMs: 16 };

/** Counts by status and transaction type. Reads only index keys, not the transactions. */
export async function countUnfinished(source: UnfinishedSource): Promise<readonly BacklogGroup[]> {
  const timeSlice = new TimeSlice(source.clock, PACE);
  const groups: BacklogGroup[] = [];
  for (const kind of UNFINISHED_KINDS) {
    const counts = await (maySleep(kind)
      ? countWorkflows(source, timeSlice)
      : countListed(source, kind, timeSlice));
    groups.push({ labels: { model: kind.type, status: kind.status }, ...counts });
  }
  return groups;
}

async function countWorkflows(source: UnfinishedSource, timeSlice: TimeSlice): Promise<Counts> {
  const workflows = await countedWorkflows(source, timeSlice);
  const oldestMs = await workflows.oldestMs();
  const oldestAgeMs = Math.max(0, source.queryContext().nowMs - oldestMs);
  return { count: workflows.count, oldestAgeMs };
}

async function countListed(
  source: BacklogSource,
  kind: StatusAndType,
  timeSlice: TimeSlice,
): Promise<Counts> {
  const counts = { count: 0, oldestAgeMs: 0 };
  for (const scan of listingScans(kind)) {
    for await (const keys of pagesOf(source.reader, scan)) {
      const { nowMs } = source.queryContext();
      for (const key of keys) add(counts, nowMs - (createTimeOfListingKey(key) ?? nowMs));
      await timeSlice.yieldIfOver();
    }
  }
  return counts;
}

/**
 * Reads the unfinished transactions, except for sleeping workflows if there are many, so it takes
 * much longer than `countUnfinished`.
 */
export async function collectStuckStats(source: UnfinishedSource): Promise<StuckStats> {
  const stuck = STATUSES.flatMap((status) =>
    CAUSES.map((cause) => ({ labels: { status, cause }, count: 0, oldestAgeMs: 0 })),
  );
  let overdueCount = 0;
  let overdueMsMax = 0;
  for await (const transaction of unfinished(source)) {
    const now = source.queryContext();
    const { status, createTimeMs } = transaction.state;
    const causes = blockersOf(transaction, now.nowMs, now.isThrottled).map(causeOf);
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

function causeOf({ errorKind }: Blocker): string {
  return CAUSES.includes(errorKind) ? errorKind : 'failing';
}

/**
 * Returns how late a call's result is. A call that is held back on purpose (its target service is
 * paused, down or at a limit, or the cluster is in post-restore quarantine) is not overdue.
 */
function overdueMs(transaction: Transaction, now: QueryContext): number {
  const { dueMs = now.nowMs, updateTimeMs } = transaction.state;
  const lateMs = now.nowMs - overdueAtMs(transaction) - Math.max(0, dueMs - updateTimeMs);
  if (lateMs <= 0 || now.isQuarantined) return 0;
  // A transaction that only waits for its client is not overdue.
  const planned = plannedActions(transaction, now.nowMs);
  if (planned?.call.length === 0 && planned.record === undefined) return 0;
  const isHeldOnPurpose = (row: number): boolean => {
    const [target, path] = [targetOfRow(transaction, row), pathOfRow(transaction, row)];
    return now.isThrottled(target, path) || now.isLimited?.(target, path) === true;
  };
  return awaitedRows(transaction, now.nowMs).some(isHeldOnPurpose) ? 0 : lateMs;
}

function add(group: Counts, ageMs: number): void {
  group.count += 1;
  group.oldestAgeMs = Math.max(group.oldestAgeMs, ageMs);
}

async function* unfinished(source: UnfinishedSource): AsyncGenerator<Transaction> {
  const timeSlice = new TimeSlice(source.clock, PACE);
  const read = (gid: string) => readListed(source.reader(), gid);
  for (const kind of UNFINISHED_KINDS) {
    const isOfKind = (one: Transaction | undefined): one is Transaction =>
      one?.state.status === kind.status && one.state.type === kind.type;
    for await (const gids of candidatesOf(source, kind, timeSlice)) {
      for (let at = 0; at < gids.length; at += READ_CONCURRENCY) {
        const found = await Promise.all(gids.slice(at, at + READ_CONCURRENCY).map(read));
        yield* found.filter(isOfKind);
        await timeSlice.yieldIfOver();
      }
    }
  }
}

/**
 * Yields the gids to read. With many open workflows, it skips the sleeping ones by listing the
 * awake transactions of all kinds instead, unless there are too many of those.
 */
async function* candidatesOf(
  source: UnfinishedSource,
  kind: StatusAndType,
  timeSlice: TimeSlice,
): AsyncGenerator<readonly string[]> {
  const countMax = maySleep(kind) ? (await countedWorkflows(source, timeSlice)).count : 0;
  if (countMax >= MANY_WORKFLOWS) {
    const { nowMs } = source.queryContext();
    const awake = await awakeGids(source.reader, { nowMs, countMax, timeSlice });
    if (awake !== undefined) {
      yield awake;
      return;
    }
  }
  for (const scan of listingScans(kind))
    for await (const keys of pagesOf(source.reader, scan)) yield keys.map(scan.gidOf);
}

async function countedWorkflows(
  source: UnfinishedSource,
  timeSlice: TimeSlice,
): Promise<OpenWorkflows> {
  const workflows = source.workflows();
  while (!workflows.isComplete) {
    await workflows.step();
    await timeSlice.yieldIfOver();
  }
  return workflows;
}
