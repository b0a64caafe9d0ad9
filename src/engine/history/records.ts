// Records of finished transactions that are still in memory: their index entries, and how a flush
// divides them among history files, which are immutable. A term is a search term (state/terms.ts).

import {
  EXPIRY_BYTES,
  expiryOfValue,
  groupBytesOf,
  HISTORY_SORT_ORDERS,
  type HistorySortOrder,
  type Key,
  type KeyRange,
  TERMS_IN_HISTORY,
  termCountOf,
  termKeysIn,
} from '../state/index.ts';
import type { HistoryConfig } from './config.ts';
import type { FileWriter } from './file-writer.ts';
import { bucketEndMs } from './merge-policy.ts';

/** A key and its value. */
export type Pair = readonly [Key, Uint8Array];

/** The index entries in the key range that the records will have once in a file, unsorted. */
export function indexPairsOf(records: Iterable<Pair>, { gte, lt }: KeyRange): readonly Pair[] {
  const firstGroup = gte.slice(0, groupBytesOf(gte));
  const pairs: Pair[] = [];
  const termKeysOf = lt > TERMS_IN_HISTORY.gte ? termKeysIn({ gte, lt }) : undefined;
  const sortOrders = gte < TERMS_IN_HISTORY.gte ? HISTORY_SORT_ORDERS : [];
  for (const [recordKey, record] of records) {
    if (termKeysOf !== undefined)
      for (const key of termKeysOf(recordKey, record))
        pairs.push([key, record.subarray(0, EXPIRY_BYTES)]);
    for (const { groupOf, keyOf, hasRecords } of sortOrders) {
      const group = groupOf(record);
      if (group < firstGroup || group >= lt) continue;
      const key = keyOf(recordKey.slice(1), record);
      if (key >= gte && key < lt)
        pairs.push([key, hasRecords ? record : record.subarray(0, EXPIRY_BYTES)]);
    }
  }
  return pairs;
}

export function byKey(a: Pair, b: Pair): number {
  return a[0] < b[0] ? -1 : 1;
}

/** Sorting more keys at once would block the event loop for over 10 ms. */
const SORTED_KEYS_MAX = 16_384;

/** Splits the records into one list per output file, by expiry bucket and size limits. */
export function divideByExpiry(
  records: Iterable<Pair>,
  nowMs: number,
  config: HistoryConfig,
): readonly (readonly Pair[])[] {
  const sorted = Array.from(records, (pair) => ({ pair, expiryMs: expiryOfValue(pair[1]) }));
  sorted.sort((a, b) => a.expiryMs - b.expiryMs);
  const countMax = Math.min(SORTED_KEYS_MAX, config.fileTransactionsMax);
  const lists: Pair[][] = [];
  let list: Pair[] = [];
  let bytes = 0;
  let termCount = 0;
  let endMs = Number.NEGATIVE_INFINITY;
  for (const { pair, expiryMs } of sorted) {
    const isFull =
      list.length >= countMax || bytes >= config.fileBytesMax || termCount >= SORTED_KEYS_MAX;
    if (expiryMs >= endMs || isFull) {
      list = [];
      termCount = 0;
      bytes = 0;
      endMs = bucketEndMs(expiryMs, nowMs, config);
      lists.push(list);
    }
    list.push(pair);
    bytes += pair[1].length;
    termCount += termCountOf(pair[1]);
  }
  return lists;
}

/** `pause` yields to the event loop. */
export async function writeRecords(
  writer: FileWriter,
  records: readonly Pair[],
  pause: () => Promise<void>,
): Promise<void> {
  for (const pairs of sortedIndexesOf(records)) {
    for (const [key, record] of pairs) {
      writer.add(key, record);
      if (!writer.isFull) continue;
      await writer.drain();
      await pause();
    }
  }
}

/** Sorts one index at a time, so as not to block the event loop. */
function* sortedIndexesOf(records: readonly Pair[]): Generator<readonly Pair[], void> {
  for (const order of HISTORY_SORT_ORDERS) yield sortedBy(order, records);
  yield indexPairsOf(records, TERMS_IN_HISTORY).toSorted(byKey);
}

function sortedBy({ keyOf }: HistorySortOrder, records: readonly Pair[]): readonly Pair[] {
  return records.map(([key, record]): Pair => [keyOf(key.slice(1), record), record]).sort(byKey);
}
