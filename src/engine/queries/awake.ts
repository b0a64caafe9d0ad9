// Finds the "awake" transactions, which can be stuck or overdue, without reading the workflows that
// only sleep until a distant timer or a signal.

import type { TimeSlice } from '../../base/time-slice.ts';
import {
  dueOfKey,
  dueRange,
  gidOfListingSortKey,
  type Key,
  type KeyRange,
  listingPrefix,
  listingSortKey,
  listRanges,
  OPERATOR_DUE_MS,
  type StateReader,
  stuckOfKey,
  stuckRange,
} from '../state/index.ts';
import {
  isFinal,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type TransactionStatus,
  type TransactionType,
} from '../transaction/index.ts';

/** A key range of an index. */
export interface IndexScan extends KeyRange {
  readonly gidOf: (key: Key) => string;
}

export interface StatusAndType {
  readonly status: TransactionStatus;
  readonly type: TransactionType;
}

export const UNFINISHED_KINDS: readonly StatusAndType[] = TRANSACTION_STATUSES.filter(
  (status) => !isFinal(status),
).flatMap((status) => TRANSACTION_TYPES.map((type) => ({ status, type })));

/**
 * Transactions due within this time count as awake. That covers a workflow step whose target
 * service is paused: it has no failed attempt, but is rechecked this often
 * (typed-workflows/pauses.ts).
 */
const SOON_MS = 5 * 60_000 + 10_000;
/**
 * A workflow that waits for a worker is due a retry interval after its change. A parked one is due
 * a minute later at the earliest (execution/parking.ts).
 */
const BACKLOG_DUE_MS_MAX = 30_000;
const STUCK_INDEX = stuckRange().gte;
const WORKFLOW_LISTING = listingPrefix('prepared', 'workflow');
const KEYS_PER_PAGE = 1_000;
/** Bounds the memory for the gids. */
const KEYS_MAX = 500_000;

/** True for running workflows, which may be idle for long, waiting for a timer or a signal. */
export function maySleep({ status, type }: StatusAndType): boolean {
  return type === 'workflow' && status === 'prepared';
}

/**
 * Scans the listing index, which is sorted by creation time, newest first. So new transactions
 * cannot prolong the scan, and retries do not move its keys.
 */
export function listingScans(kind: StatusAndType): readonly IndexScan[] {
  const ranges = listRanges({
    ...kind,
    createdFromMs: undefined,
    createdToMs: undefined,
    position: '',
  });
  const gidOf = (key: Key): string => gidOfListingSortKey(listingSortKey(key));
  return (ranges ?? []).map((range) => ({ ...range, gidOf }));
}

export function dueScan(fromMs: number, toMs: number): IndexScan {
  return { ...dueRange(fromMs, toMs), gidOf: (key) => dueOfKey(key).gid };
}

/**
 * Covers the transactions that have failed calls, are due in the given time, or await an operator.
 */
export function awakeScans(fromMs: number, untilMs: number): readonly IndexScan[] {
  return [
    { ...stuckRange(), gidOf: (key) => stuckOfKey(key).gid },
    dueScan(fromMs, untilMs),
    dueScan(OPERATOR_DUE_MS, OPERATOR_DUE_MS + 1),
  ];
}

/**
 * Whether a change at `nowMs` that leaves these index key prefixes (execution/index-keys.ts) is of a
 * running workflow that is due or nearly so, and has no failed or parked call.
 */
export function isOnlyDue([listing, due, next]: readonly string[], nowMs: number): boolean {
  const isWorkflow = listing?.startsWith(WORKFLOW_LISTING) === true;
  // The keys of the stuck index come before those of the search index.
  if (!isWorkflow || due === undefined || next?.startsWith(STUCK_INDEX) === true) return false;
  return dueOfKey(due).dueMs <= nowMs + BACKLOG_DUE_MS_MAX;
}

export async function* pagesOf(
  reader: () => Pick<StateReader, 'range'>,
  { gte, lt }: KeyRange,
): AsyncGenerator<readonly Key[], void> {
  for (let from: Key | undefined = gte; from !== undefined; ) {
    const pairs = await reader().range({ gte: from, lt, limit: KEYS_PER_PAGE });
    const keys: readonly Key[] = pairs.map(([key]) => key);
    if (keys.length > 0) yield keys;
    const last = keys[KEYS_PER_PAGE - 1];
    from = last === undefined ? undefined : `${last}\x00`;
  }
}

/**
 * The awake gids of every status and type. Returns undefined if there are more than `countMax` or
 * `KEYS_MAX`.
 */
export async function awakeGids(
  reader: () => StateReader,
  {
    nowMs,
    countMax,
    timeSlice,
  }: { readonly nowMs: number; readonly countMax: number; readonly timeSlice: TimeSlice },
): Promise<readonly string[] | undefined> {
  const gids = new Set<string>();
  for (const scan of awakeScans(0, Math.floor(nowMs) + SOON_MS)) {
    for await (const keys of pagesOf(reader, scan)) {
      for (const key of keys) gids.add(scan.gidOf(key));
      if (gids.size > Math.min(countMax, KEYS_MAX)) return undefined;
      await timeSlice.yieldIfOver();
    }
  }
  return [...gids];
}

/** Whether a transaction that was created until this time has not ended. It reads no transaction. */
export async function hasUnfinishedBefore(
  reader: Pick<StateReader, 'range'>,
  createdToMs: number,
): Promise<boolean> {
  const query = { createdFromMs: undefined, createdToMs, position: '' };
  const ranges = UNFINISHED_KINDS.flatMap((kind) => listRanges({ ...kind, ...query }) ?? []);
  const pages = await Promise.all(ranges.map((range) => reader.range({ ...range, limit: 1 })));
  return pages.some((page) => page.length > 0);
}
