// Counts the transactions that match a filter, with bounded work. Where the keys of an index decide
// the filter, it reads no transaction.

import {
  indexedStatusesOf,
  isStoredStatus,
  type TransactionFilter,
} from '../descriptions/index.ts';
import {
  type ListEntry,
  SEARCH_START_KEY,
  type StateReader,
  searchStartMs,
} from '../state/index.ts';
import { isFinal } from '../transaction/index.ts';
import { candidatesAfter } from './candidates.ts';
import { type Search, searchTransactions } from './search.ts';

type Query = Omit<Search, 'cursor' | 'limit'>;

/** An incomplete count has reached a limit, and is a lower bound. */
interface Total {
  readonly count: number;
  readonly isComplete: boolean;
}

const BOUNDS = { keysMax: 50_000, scannedMax: 5_000 };
const PAGE_LENGTH = 500;
const IN_TIME_INDEXES = ['statuses', 'gidPrefix', 'createdFromMs', 'createdToMs'];

export async function countTransactions(
  reader: () => StateReader,
  query: Query,
  { keysMax, scannedMax } = BOUNDS,
): Promise<Total> {
  const { filter } = query;
  const index = indexThatDecides(filter);
  if (index === 'listing') return countKeys(reader, query, keysMax);
  const startMs =
    index === 'terms'
      ? searchStartMs(await reader().get(SEARCH_START_KEY))
      : Number.POSITIVE_INFINITY;
  if (!Number.isFinite(startMs)) return countMatches(reader, query, scannedMax);
  // Transactions from before the search index have no keys in it.
  const createdFromMs = Math.max(filter.createdFromMs ?? 0, startMs);
  const createdToMs = Math.min(filter.createdToMs ?? startMs, startMs - 1);
  const newer = await countKeys(
    reader,
    { ...query, filter: { ...filter, createdFromMs } },
    keysMax,
  );
  if (!newer.isComplete) return newer;
  const older = await countMatches(
    reader,
    { ...query, filter: { ...filter, createdToMs } },
    scannedMax,
  );
  return { ...older, count: newer.count + older.count };
}

/**
 * The keys of the listing have the status, the type and the time, and those of the gid index only
 * the gid. The search index decides one name or one label: a count accepts that two of its 48-bit
 * terms may collide, which takes millions of distinct labels for a chance of one in ten million.
 */
function indexThatDecides(filter: TransactionFilter): 'listing' | 'terms' | undefined {
  const { statuses = [], gidPrefix, labels = [] } = filter;
  if (!statuses.every(isStoredStatus)) return undefined;
  const hasOnly = (...fields: readonly string[]): boolean =>
    Object.entries(filter).every(([field, value]) => value === undefined || fields.includes(field));
  if (gidPrefix !== undefined && indexedStatusesOf(filter).some(isFinal))
    return hasOnly('gidPrefix') ? 'listing' : undefined;
  if (hasOnly(...IN_TIME_INDEXES, 'type')) return 'listing';
  const isOneLabel = labels.length === 1 && labels.every((label) => label.indexOf('=') > 0);
  return hasOnly(...IN_TIME_INDEXES, isOneLabel ? 'labels' : 'name') ? 'terms' : undefined;
}

async function countKeys(
  reader: () => StateReader,
  { filter, timeSlice }: Query,
  keysMax: number,
): Promise<Total> {
  let count = 0;
  let cursor: string | undefined = '';
  for (let keys = 0; keys < keysMax && cursor !== undefined; keys += PAGE_LENGTH) {
    await timeSlice?.yieldIfOver();
    const entries: readonly ListEntry[] =
      (await candidatesAfter(reader, filter, cursor, PAGE_LENGTH))?.entries ?? [];
    count += entries.filter(({ gid }) => gid.startsWith(filter.gidPrefix ?? '')).length;
    cursor = entries.at(-1)?.position;
  }
  return { count, isComplete: cursor === undefined };
}

/** Each page of a search does bounded work, so a limit on pages bounds the count. */
async function countMatches(
  reader: () => StateReader,
  query: Query,
  scannedMax: number,
): Promise<Total> {
  let count = 0;
  let cursor: string | undefined = '';
  for (let scanned = 0; scanned < scannedMax && cursor !== undefined; scanned += PAGE_LENGTH) {
    await query.timeSlice?.yieldIfOver();
    const page = await searchTransactions(reader, { ...query, cursor, limit: PAGE_LENGTH });
    count += page?.transactions.length ?? 0;
    cursor = page?.cursor;
  }
  return { count, isComplete: cursor === undefined };
}
