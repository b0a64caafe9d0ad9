// Finds a finished transaction's record in one immutable history file. The gid index gives the
// record's expiry time, and the expiry time locates its block. A record that expires at or before
// `watermarkMs` counts as deleted.
//
// Recently read blocks are cached, because a listing reads neighbouring records.

import type { Buffer } from 'node:buffer';
import { expiryOfValue, type Key, keyByExpiry, keyByGid } from '../state/index.ts';
import { Pairs } from './block.ts';
import { deflatedBytesMax, type HistoryConfig } from './config.ts';
import { HistoryDamage } from './errors.ts';
import type { HistoryFile } from './history-file.ts';

/** Yields block numbers, and is resumed with the stored blocks. */
type Search = Generator<number, Uint8Array | undefined, Buffer | undefined>;

const ignore = (): undefined => undefined;

export class Lookup {
  readonly #config: HistoryConfig;
  /** An LRU cache, keyed by file and block. */
  readonly #cache = new Map<string, Pairs>();
  #cacheBytes = 0;
  #lastHugeRead: Promise<unknown> = Promise.resolve();

  constructor(config: HistoryConfig) {
    this.#config = config;
  }

  /** @throws {HistoryDamage} */
  findSync(file: HistoryFile, key: Key, watermarkMs: number): Uint8Array | undefined {
    const search = this.#search(file, key.slice(1), watermarkMs);
    let step = search.next();
    while (step.done !== true) step = search.next(file.readSync(step.value, step.value + 1)[0]);
    return step.value;
  }

  /** @throws {HistoryDamage} */
  async find(file: HistoryFile, key: Key, watermarkMs: number): Promise<Uint8Array | undefined> {
    const search = this.#search(file, key.slice(1), watermarkMs);
    let step = search.next();
    while (step.done !== true) step = search.next((await this.#read(file, step.value)).blocks[0]);
    return step.value;
  }

  /** Reads huge blocks one at a time, so that a burst of reads does not hold them all in memory. */
  #read(file: HistoryFile, block: number): ReturnType<HistoryFile['read']> {
    const read = (): ReturnType<HistoryFile['read']> => file.read(block, block + 1);
    if (file.index.bytesOf(block) <= deflatedBytesMax(this.#config)) return read();
    const reading = this.#lastHugeRead.then(read);
    this.#lastHugeRead = reading.then(ignore, ignore);
    return reading;
  }

  *#search(file: HistoryFile, name: string, watermarkMs: number): Search {
    const expiry = yield* this.#get(file, keyByGid(name));
    // The gid of an expired record may have been used again.
    if (expiry === undefined || expiryOfValue(expiry) <= watermarkMs) return undefined;
    const record = yield* this.#get(file, keyByExpiry(expiryOfValue(expiry), name));
    if (record !== undefined) return record;
    throw new HistoryDamage(`${file.path} lacks a record that its index names`);
  }

  *#get(file: HistoryFile, key: Key): Search {
    const block = file.index.seek(key);
    if (block === file.index.blockCount) return undefined;
    const name = `${file.entry.number} ${block}`;
    let pairs = this.#cache.get(name);
    if (pairs === undefined) {
      const stored = yield block;
      if (stored === undefined) throw new Error('a read has given no block');
      pairs = this.#cache.get(name) ?? new Pairs(stored);
    }
    this.#addToCache(name, pairs);
    return pairs.get(key);
  }

  #addToCache(name: string, pairs: Pairs): void {
    const { cacheBytesMax } = this.#config;
    // Caching a block this large would evict most of the others.
    if (pairs.bytes > cacheBytesMax / 2) return;
    if (!this.#cache.delete(name)) this.#cacheBytes += pairs.bytes;
    this.#cache.set(name, pairs);
    for (const [oldest, { bytes }] of this.#cache) {
      if (this.#cacheBytes <= cacheBytesMax) return;
      this.#cache.delete(oldest);
      this.#cacheBytes -= bytes;
    }
  }
}
