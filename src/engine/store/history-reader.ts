// Reads the history as of the applied index: the records that are not flushed yet, and the files,
// without what the watermark has passed. Memory, files and watermark are taken in one turn.

import { byKey, type History, type PageBounds, type Pair } from '../history/index.ts';
import { expiryOfValue, type Key } from '../state/index.ts';
import type { KvLease } from './kv-lease.ts';
import type { SealedReader } from './sealed-reader.ts';
import type { StateLayers } from './state-layers.ts';

/** Every read throws {STATE_DAMAGED, STATE_NO_RESOURCES, STORE_CLOSED}. */
export class HistoryReader {
  readonly #history: History;
  readonly #layers: StateLayers;
  /** The files are open for as long as LevelDB is. */
  readonly #lease: KvLease;
  readonly #sealed: SealedReader;

  constructor(
    history: History,
    parts: { readonly layers: StateLayers; readonly lease: KvLease; readonly reader: SealedReader },
  ) {
    this.#history = history;
    this.#layers = parts.layers;
    this.#lease = parts.lease;
    this.#sealed = parts.reader;
  }

  /** False: it has no such record. */
  mayHave(key: Key): boolean {
    return this.#layers.record(key) !== undefined || this.#history.mayHave(key);
  }

  getSync(key: Key): Uint8Array | undefined {
    const record = this.#layers.record(key);
    if (record !== undefined) return this.#unlessExpired(record);
    this.#lease.peek();
    try {
      return this.#history.getSync(key, this.#layers.watermarkMs);
    } catch (error) {
      throw this.#sealed.failure(error, key);
    }
  }

  async get(key: Key): Promise<Uint8Array | undefined> {
    const record = this.#layers.record(key);
    if (record !== undefined) return this.#unlessExpired(record);
    try {
      return await this.#lease.use(() => this.#history.get(key, this.#layers.watermarkMs));
    } catch (error) {
      throw this.#sealed.failure(error, key);
    }
  }

  /** Ascending only. It may have more than `page` allows: the caller cuts it. */
  async range(page: PageBounds): Promise<readonly Pair[]> {
    const { watermarkMs } = this.#layers;
    const recent = this.#layers.indexPairs(page).filter(([, value]) => this.#unlessExpired(value));
    try {
      const stored = await this.#lease.use(() => this.#history.range(page, watermarkMs));
      // At the end of a flush, its records are in both.
      const sorted = [...stored, ...recent].sort(byKey);
      return sorted.filter(([key], at) => key !== sorted[at + 1]?.[0]);
    } catch (error) {
      throw this.#sealed.failure(error, page.gte);
    }
  }

  #unlessExpired(value: Uint8Array): Uint8Array | undefined {
    return expiryOfValue(value) > this.#layers.watermarkMs ? value : undefined;
  }
}
