// Client queries on this node's applied state. Linearizable after a ReadIndex
// (operations/coordinator.ts).

import type { Clock } from '../../base/ports.ts';
import { REQUEST_PACE, TimeSlice } from '../../base/time-slice.ts';
import type {
  Absence,
  ListFilter,
  ListPage,
  TopicFilter,
  TransactionReads,
} from '../operations/index.ts';
import {
  type DecodedParts,
  type Key,
  listRanges,
  mergeListing,
  positionAfter,
  type RememberedGid,
  readRemembered,
  type StateReader,
  type TopicPage,
  topicKey,
  topicPage,
  topicPageRange,
  topicProblem,
} from '../state/index.ts';
import { readListed, readTransaction } from '../store/index.ts';
import type { Transaction } from '../transaction/index.ts';
import { readAbsence } from './absence.ts';
import { retryableAfter } from './retryable.ts';

type DecodedPartsOf = (gid: string) => DecodedParts | undefined;

export class StateQueries implements TransactionReads {
  readonly #reader: () => StateReader;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly #decodedPartsOf: DecodedPartsOf | undefined;

  /** The reader changes when a snapshot is installed, so it is fetched for each query. */
  constructor(
    reader: () => StateReader,
    clock: Pick<Clock, 'monotonicMs' | 'after'>,
    decodedPartsOf?: DecodedPartsOf,
  ) {
    this.#decodedPartsOf = decodedPartsOf;
    this.#reader = reader;
    this.#clock = clock;
  }

  load(gid: string): Promise<Transaction | undefined> {
    return readTransaction(this.#reader(), gid, 'withPayloads', this.#decodedPartsOf?.(gid));
  }

  remembered(gid: string): Promise<RememberedGid | undefined> {
    return readRemembered(this.#reader(), gid);
  }

  absence(gid: string, nowMs: number): Promise<Absence> {
    return readAbsence(this.#reader(), gid, nowMs);
  }

  async list(filter: ListFilter): Promise<ListPage | undefined> {
    const ranges = listRanges(filter);
    if (ranges === undefined) return undefined;
    const reader = this.#reader();
    const timeSlice = new TimeSlice(this.#clock, REQUEST_PACE);
    const pages = await Promise.all(
      ranges.map((range) => reader.range({ ...range, limit: filter.limit + 1 })),
    );
    const keys = pages.map((pairs) => pairs.map(([key]) => key));
    const { gids, nextPosition } = mergeListing(keys, filter.limit);
    let from = 0;
    const { values, isTruncated } = await readBounded(filter, async (length) => {
      await timeSlice.yieldIfOver();
      const slice = gids.slice(from, from + length);
      from += length;
      return Promise.all(slice.map((gid) => this.#readListed(gid)));
    });
    const transactions = values.filter((found) => found !== undefined);
    const last = transactions.at(-1);
    return {
      transactions,
      nextPosition: isTruncated && last !== undefined ? positionAfter(last.state) : nextPosition,
    };
  }

  /** Skips the payloads that are stored out of line, because no list shows them. */
  async #readListed(gid: string): Promise<SizedValue<Transaction | undefined>> {
    const reader = this.#reader();
    let bytes = 0;
    const get = async (key: Key): Promise<Uint8Array | undefined> => {
      const value = await reader.get(key);
      bytes += value?.length ?? 0;
      return value;
    };
    const value = await readListed({ get }, gid);
    return { value, bytes };
  }

  /** Returns one more than `limit` if more remain. */
  dueAfter(dueMs: number, limit: number): Promise<readonly string[]> {
    return retryableAfter(this.#reader, new TimeSlice(this.#clock, REQUEST_PACE), dueMs, limit + 1);
  }

  async topics(filter: TopicFilter): Promise<TopicPage | undefined> {
    const { name, position, limit, bytesMax } = filter;
    if (name !== '') return this.#topic(name);
    let range = topicPageRange(position);
    if (range === undefined) return undefined;
    const timeSlice = new TimeSlice(this.#clock, REQUEST_PACE);
    const { values, isTruncated } = await readBounded(
      { limit: limit + 1, bytesMax },
      async (length) => {
        await timeSlice.yieldIfOver();
        if (range === undefined) return [];
        const { lt } = range;
        const pairs = await this.#reader().range({ ...range, limit: length });
        const last = pairs.at(-1);
        range = last === undefined ? undefined : { gte: `${last[0]}\x00`, lt };
        return pairs.map((pair) => ({ value: pair, bytes: pair[1].length }));
      },
    );
    return topicPage(values, isTruncated ? values.length : limit, isTruncated);
  }

  async #topic(name: string): Promise<TopicPage> {
    const key = topicProblem(name) === undefined ? topicKey(name) : undefined;
    const bytes = key === undefined ? undefined : await this.#reader().get(key);
    return topicPage(key === undefined || bytes === undefined ? [] : [[key, bytes]], 1);
  }
}

// ------------------------------------------------------------------------------------------------
// Reads values of unknown size with bounded memory, in slices. The size of the values read so far
// determines the length of the next slice.

/** The longest slice. It bounds the large values that are read at once after small ones. */
const SLICE_LENGTH_MAX = 16;
const SLICE_BYTES = 1024 * 1024;

interface SizedValue<T> {
  readonly value: T;
  readonly bytes: number;
}

/**
 * Reads up to `limit` values or `bytesMax`, but at least one. `next` must return fewer values than
 * requested only at the end.
 */
async function readBounded<T>(
  { limit, bytesMax }: { readonly limit: number; readonly bytesMax: number },
  next: (length: number) => Promise<readonly SizedValue<T>[]>,
): Promise<{ readonly values: readonly T[]; readonly isTruncated: boolean }> {
  const values: T[] = [];
  let bytes = 0;
  let length = 1;
  while (values.length < limit) {
    const requested = Math.min(length, limit - values.length);
    const slice = await next(requested);
    for (const one of slice) {
      if (bytes >= bytesMax) return { values, isTruncated: true };
      values.push(one.value);
      bytes += one.bytes;
    }
    if (slice.length < requested) return { values, isTruncated: false };
    const lengthThatFits = Math.floor((SLICE_BYTES * values.length) / Math.max(1, bytes));
    length = Math.max(1, Math.min(2 * length, SLICE_LENGTH_MAX, lengthThatFits));
  }
  return { values, isTruncated: false };
}
