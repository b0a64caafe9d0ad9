// Verifies the checksum that is stored with each value whenever one is read from LevelDB, and
// reports corruption, so that the replica is rebuilt. An old version of a value has a valid
// checksum too, so `ShadowSums`, a separate checksum of the newest version, detects stale values.
// An I/O error does not count as corruption: it says nothing about the stored bytes.

import { copyIfSmallView } from '../../base/bytes.ts';
import { HistoryDamage } from '../history/index.ts';
import type { Key } from '../state/index.ts';
import { kvErrorCode, StoreError, unreadable } from './errors.ts';
import { KEYS_TO, toBytes, toKey, verifiedValue } from './layout.ts';
import type { KvPair, KvRange, KvSnapshot, OrderedKv } from './ports.ts';
import type { ShadowSums } from './shadow-sums.ts';

export interface ReadFailures {
  readonly onDamage: (key: Key) => void;
  readonly onUnreadable: (error: StoreError) => void;
}

export const IGNORE_FAILURES: ReadFailures = {
  onDamage: () => undefined,
  onUnreadable: () => undefined,
};

export class VerifyingReader {
  readonly #failures: ReadFailures;
  readonly #sums: ShadowSums;
  #damagedCount = 0;

  constructor(sums: ShadowSums, failures: ReadFailures) {
    this.#sums = sums;
    this.#failures = failures;
  }

  get damagedCount(): number {
    return this.#damagedCount;
  }

  /** Verifies a pair, and returns its value without the checksum. @throws {STATE_DAMAGED} */
  open([key, checksummed]: KvPair): Uint8Array {
    const value = verifiedValue(key, checksummed);
    if (value === undefined) throw this.#damaged(toKey(key));
    return value;
  }

  /**
   * The newest value of a key that is not being flushed. @throws {STATE_DAMAGED}, errors of LevelDB
   */
  read(kv: OrderedKv, key: Key): Uint8Array | undefined {
    const name = toBytes(key);
    const checksummed = kv.getSync(name);
    const value = checksummed && this.open([name, checksummed]);
    if (!this.isCurrent(kv, key, checksummed)) throw this.#damaged(key);
    return value;
  }

  isCurrent(kv: OrderedKv, key: Key, checksummed: Uint8Array | undefined): boolean {
    return this.#sums.isCurrent(kv, key, checksummed);
  }

  /** The next pairs from `gte` on, none of them stale, and none missing. @throws {STATE_DAMAGED} */
  async page(
    snapshot: KvSnapshot,
    gte: Key,
    bounds: Pick<KvRange, 'limit' | 'bytesMax'>,
  ): Promise<readonly KvPair[]> {
    const page = await snapshot.range({ ...bounds, gte: toBytes(gte), lt: toBytes(KEYS_TO) });
    const stale = await this.#sums.findStale(snapshot, { gte, lt: KEYS_TO }, page);
    if (stale !== undefined) throw this.#damaged(stale);
    return page;
  }

  /** Classifies a failed read. LevelDB's own checksums may have found the corruption first. */
  failure(error: unknown, key: Key): StoreError {
    if (error instanceof StoreError) return error;
    // The history (docs/reference/glossary.md) has noted the damage, and repairs it.
    if (error instanceof HistoryDamage)
      return new StoreError('HISTORY_DAMAGED', `a history file is damaged: ${error.message}`);
    if (kvErrorCode(error) === 'KV_CORRUPT') return this.#damaged(key, error);
    const failure = unreadable(error);
    if (failure.code === 'STATE_UNREADABLE') this.#failures.onUnreadable(failure);
    return failure;
  }

  #damaged(key: Key, cause?: unknown): StoreError {
    this.#damagedCount += 1;
    this.#failures.onDamage(key);
    const name = Buffer.from(key, 'latin1').toString('hex');
    return new StoreError('STATE_DAMAGED', `the value of key ${name} is damaged`, { cause });
  }
}

// ------------------------------------------------------------------------------------------------
// An approximate LRU cache of two maps. A hit in the previous map is copied to the current one,
// which replaces it when full. Writes go to the current map, which is read first, so none is stale.
// A value that is a small view into a larger buffer is copied. Otherwise it would keep that whole
// buffer alive, which the size limit does not count.

/** The approximate size of a map slot plus the headers of a string and a byte view. */
const ENTRY_OVERHEAD_BYTES = 224;

export class ReadCache {
  readonly #halfBytesMax: number;
  #current = new Map<Key, Uint8Array>();
  #previous = new Map<Key, Uint8Array>();
  #currentBytes = 0;
  #previousBytes = 0;

  constructor(bytesMax: number) {
    this.#halfBytesMax = bytesMax / 2;
  }

  get bytes(): number {
    return this.#currentBytes + this.#previousBytes;
  }

  get(key: Key): Uint8Array | undefined {
    const current = this.#current.get(key);
    if (current !== undefined) return current;
    const previous = this.#previous.get(key);
    if (previous !== undefined) this.set(key, previous);
    return previous;
  }

  set(key: Key, value: Uint8Array): void {
    const before = this.#current.get(key);
    this.#current.set(key, copyIfSmallView(value));
    this.#currentBytes += before === undefined ? sizeOf(key, value) : value.length - before.length;
    if (this.#currentBytes <= this.#halfBytesMax) return;
    this.#previous = this.#current;
    this.#previousBytes = this.#currentBytes;
    this.#current = new Map();
    this.#currentBytes = 0;
  }

  delete(key: Key): void {
    const current = this.#current.get(key);
    const previous = this.#previous.get(key);
    if (current !== undefined) this.#currentBytes -= sizeOf(key, current);
    if (previous !== undefined) this.#previousBytes -= sizeOf(key, previous);
    this.#current.delete(key);
    this.#previous.delete(key);
  }
}

function sizeOf(key: Key, value: Uint8Array): number {
  return key.length + value.length + ENTRY_OVERHEAD_BYTES;
}
