// Reads the history (docs/reference/glossary.md) as of the applied index. It merges the records that are
// still in memory with the immutable files, and omits those at or before the watermark, the time up
// to which the history has expired, and erased ones. For a consistent view, memory, files and
// watermark are captured in one event loop iteration.

import {
  byKey,
  type DamagedFile,
  type History,
  HistoryDamage,
  type MissingRecords,
  type PageBounds,
  type Pair,
  type RecordPage,
} from '../history/index.ts';
import {
  DamagedRecordError,
  expiryOfValue,
  gidBytesInHistory,
  gidOfHistoryKey,
  hasErasures,
  historyKeyOfExpiryKey,
  isErased,
  type Key,
  type KeyRange,
  keyByExpiry,
  type ReadableState,
} from '../state/index.ts';
import type { SharedKv } from './shared-kv.ts';
import type { StateLayers } from './state-layers.ts';
import type { VerifyingReader } from './verifying-reader.ts';

const RECORD_PAGE = { limit: 1_000, bytesMax: 256 * 1024 };

/**
 * Every read may throw {STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED}. In a damaged file, a
 * lookup by gid throws {DamagedRecordError}, and a range read {HISTORY_DAMAGED}.
 */
export class HistoryReader {
  readonly #history: History;
  readonly #layers: StateLayers;
  /** A reference count on LevelDB. It also keeps the history files open, as they close with it. */
  readonly #sharedKv: SharedKv;
  readonly #reader: VerifyingReader;
  /** The live state, which has the erasure markers. */
  readonly #live: ReadableState;

  constructor(
    history: History,
    deps: {
      readonly layers: StateLayers;
      readonly sharedKv: SharedKv;
      readonly reader: VerifyingReader;
      readonly live: ReadableState;
    },
  ) {
    this.#history = history;
    this.#layers = deps.layers;
    this.#sharedKv = deps.sharedKv;
    this.#reader = deps.reader;
    this.#live = deps.live;
  }

  /** False if the history certainly has no such record. */
  mayHave(key: Key): boolean {
    return this.#layers.record(key) !== undefined || this.#history.mayHave(key);
  }

  getSync(key: Key): Uint8Array | undefined {
    return this.#unlessErased(key, this.#getSync(key));
  }

  async get(key: Key): Promise<Uint8Array | undefined> {
    return this.#unlessErased(key, await this.#get(key));
  }

  #getSync(key: Key): Uint8Array | undefined {
    const record = this.#layers.record(key);
    if (record !== undefined) return this.#unlessExpired(record);
    // Throws if the store is closed.
    this.#sharedKv.peek();
    try {
      return this.#history.getSync(key, this.#layers.watermarkMs);
    } catch (error) {
      throw this.#failure(error, key);
    }
  }

  async #get(key: Key): Promise<Uint8Array | undefined> {
    const record = this.#layers.record(key);
    if (record !== undefined) return this.#unlessExpired(record);
    try {
      return await this.#sharedKv.use(() => this.#history.get(key, this.#layers.watermarkMs));
    } catch (error) {
      throw this.#failure(error, key);
    }
  }

  /** Reads in ascending order only. The result may exceed `page`, so the caller truncates it. */
  async range(page: PageBounds): Promise<readonly Pair[]> {
    const { watermarkMs } = this.#layers;
    const recent = this.#recent(page);
    const visible = { ...page, isHidden: this.#isHidden() };
    try {
      const stored = await this.#sharedKv.use(() => this.#history.range(visible, watermarkMs));
      return merged(stored, recent);
    } catch (error) {
      throw this.#reader.failure(error, page.gte);
    }
  }

  /**
   * The first page of readable records in a range of the expiry index, for repairing a damaged
   * file. A page is either wholly inside a locally damaged range or wholly outside, so that two
   * damaged nodes can supply each other. The file `except` is treated as empty.
   */
  async records(range: KeyRange, except?: DamagedFile): Promise<RecordPage> {
    const { watermarkMs } = this.#layers;
    const recent = this.#recent(range);
    const page = { ...range, ...RECORD_PAGE, isHidden: this.#isHidden() };
    const { pairs, isCut, gaps } = await this.#sharedKv
      .use(() => this.#history.readable(page, watermarkMs, except))
      .catch((error: unknown) => {
        throw this.#reader.failure(error, range.gte);
      });
    const all = merged(pairs, recent);
    const ahead = gaps.filter(({ lt }) => lt > range.gte);
    const ends = [
      range.lt,
      ...(isCut ? [`${pairs.at(-1)?.[0] ?? ''}\x00`] : []),
      ...firstKeyAfterPage(all),
      ...ahead.map(({ gte, lt }) => (gte > range.gte ? gte : lt)),
    ];
    const [end = range.lt] = ends.sort();
    const inPage = all.filter(([key]) => key < end);
    return {
      records: inPage.map(([key, record]) => [historyKeyOfExpiryKey(key), record]),
      end,
      isComplete: ahead.every(({ gte }) => gte > range.gte),
    };
  }

  /**
   * Those records of a peer's `page` that are unexpired, and that this node lacks outside
   * `damaged`.
   */
  async missingOf(gte: Key, page: RecordPage, damaged: DamagedFile): Promise<MissingRecords> {
    const missing = new Map(page.records);
    const otherGaps: KeyRange[] = [];
    for (let from = gte; from < page.end; ) {
      const { records, end, isComplete } = await this.records({ gte: from, lt: page.end }, damaged);
      for (const [key] of records) missing.delete(key);
      if (!isComplete) otherGaps.push({ gte: from, lt: end });
      from = end;
    }
    const records = this.#visible([...missing]);
    const isAmbiguous = records
      .map(([key, record]) => keyByExpiry(expiryOfValue(record), key.slice(1)))
      .some((key) => otherGaps.some((gap) => gap.gte <= key && key < gap.lt));
    return { ...page, records, isAmbiguous };
  }

  #recent(range: KeyRange): readonly Pair[] {
    return this.#visible(this.#layers.indexPairs(range));
  }

  #visible(pairs: readonly Pair[]): readonly Pair[] {
    const isHidden = this.#isHidden();
    return pairs.filter(([key, value]) => this.#unlessExpired(value) && !isHidden?.(key, value));
  }

  #isHidden(): PageBounds['isHidden'] {
    if (!hasErasures(this.#live)) return undefined;
    return (key, value) => isErased(this.#live, gidBytesInHistory(key), value);
  }

  #unlessErased(key: Key, record: Uint8Array | undefined): Uint8Array | undefined {
    return record && isErased(this.#live, key.slice(1), record) ? undefined : record;
  }

  #failure(error: unknown, key: Key): Error {
    if (error instanceof HistoryDamage) return new DamagedRecordError(gidOfHistoryKey(key));
    return this.#reader.failure(error, key);
  }

  #unlessExpired(value: Uint8Array): Uint8Array | undefined {
    return expiryOfValue(value) > this.#layers.watermarkMs ? value : undefined;
  }
}

/** Merges and deduplicates: at the end of a flush, its records are in both lists. */
function merged(stored: readonly Pair[], recent: readonly Pair[]): readonly Pair[] {
  const sorted = [...stored, ...recent].sort(byKey);
  return sorted.filter(([key], at) => key !== sorted[at + 1]?.[0]);
}

/** The first key that does not fit into a page, if there is one. */
function firstKeyAfterPage(pairs: readonly Pair[]): readonly Key[] {
  let bytes = 0;
  for (const [at, [key, value]] of pairs.entries()) {
    if (at >= RECORD_PAGE.limit || bytes >= RECORD_PAGE.bytesMax) return [key];
    bytes += key.length + value.length;
  }
  return [];
}
