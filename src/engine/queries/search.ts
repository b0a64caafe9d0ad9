// Finds transactions by filter, in bounded pages, newest first. A gid prefix search that includes
// finished ones is in gid order instead, because the time index cannot find a few among millions.
//
// Invariants
//   SE1. A cursor is a position in an order in which no transaction ever moves. So a search visits
//        each one at most once, and can be continued on any node.
//   SE2. One page reads a bounded number of keys, transactions and bytes. It may be empty although
//        more follow.

import type { TimeSlice } from '../../base/time-slice.ts';
import { type IsThrottled, matches, type TransactionFilter } from '../descriptions/index.ts';
import type { Key, StateReader } from '../state/index.ts';
import { readListed } from '../store/index.ts';
import type { Transaction } from '../transaction/index.ts';
import { candidatesAfter } from './candidates.ts';

export interface Search {
  readonly filter: TransactionFilter;
  /** An empty cursor starts at the beginning. */
  readonly cursor: string;
  readonly limit: number;
  readonly nowMs: number;
  /** Whether calls to a service are held back, by a pause, an outage or the quarantine. */
  readonly isThrottled?: IsThrottled;
  readonly timeSlice?: TimeSlice;
}

export interface SearchPage {
  /** Large payloads, which are stored out of line, are not loaded. */
  readonly transactions: readonly Transaction[];
  /** The cursor is undefined when the search is complete. */
  readonly cursor: string | undefined;
  /** How many transactions were read. */
  readonly scanned: number;
}

const KEYS_MAX = 10_000;
/**
 * The most transactions that a page reads, unless `limit` is higher. This many take about 200 ms,
 * which suits interactive search.
 */
const SCANNED_MAX = 500;
const BYTES_MAX = 8 * 1024 * 1024;
const CANDIDATES_PER_PAGE = 500;
const READ_CONCURRENCY = 16;

/**
 * `reader` is called for each read, because installing a snapshot replaces the reader. Returns
 * undefined for an invalid cursor.
 */
export async function searchTransactions(
  reader: () => StateReader,
  search: Search,
): Promise<SearchPage | undefined> {
  const { filter, limit, nowMs, isThrottled, timeSlice } = search;
  const transactions: Transaction[] = [];
  let { cursor } = search;
  let scanned = 0;
  let bytes = 0;
  const get = async (key: Key): Promise<Uint8Array | undefined> => {
    const value = await reader().get(key);
    bytes += value?.length ?? 0;
    return value;
  };
  for (let keyCount = 0; keyCount < KEYS_MAX; ) {
    const length = keyCount === 0 ? Math.min(limit + 1, CANDIDATES_PER_PAGE) : CANDIDATES_PER_PAGE;
    const page = await candidatesAfter(reader, filter, cursor, length);
    if (page === undefined) return undefined;
    const { entries, isLast, indexCount } = page;
    const last = entries.at(-1);
    if (last === undefined) return { transactions, cursor: undefined, scanned };
    const wanted = entries.filter(({ gid }) => gid.startsWith(filter.gidPrefix ?? ''));
    while (wanted.length > 0) {
      const capacity = Math.min(
        limit - transactions.length,
        Math.max(SCANNED_MAX, limit) - scanned,
      );
      if (capacity <= 0 || bytes >= BYTES_MAX) return { transactions, cursor, scanned };
      await timeSlice?.yieldIfOver();
      const slice = wanted.splice(0, Math.min(capacity, READ_CONCURRENCY));
      const read = await Promise.all(slice.map(({ gid }) => readListed({ get }, gid)));
      const found = read.filter((one) => one !== undefined);
      transactions.push(...found.filter((one) => matches(filter, one, nowMs, isThrottled)));
      scanned += slice.length;
      cursor = slice.at(-1)?.position ?? cursor;
    }
    if (isLast) return { transactions, cursor: undefined, scanned };
    keyCount += length * indexCount;
    cursor = last.position;
  }
  return { transactions, cursor, scanned };
}
