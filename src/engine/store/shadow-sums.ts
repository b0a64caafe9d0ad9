// Shadow checksums: a second key for each value that was overwritten on disk, with the checksum of
// its newest version.
//
// An old version of a value has a valid checksum of its own, so only another key can show that it
// is stale. A value that was written once has no older version, and so costs nothing here. The
// shadows are local: they are not replicated, so a mismatch proves that this node's disk is at
// fault.
//
// Invariants
//   SH1. A value and its shadow change in the same batch.
//   SH2. Shadows count only in the epoch in which they were written. A flush by a release that does
//        not maintain them (0.8, after a downgrade) begins a new epoch.

import { Buffer } from 'node:buffer';
import { isIndexKey, isRecordKey, isTombstoneKey, type Key } from '../state/index.ts';
import { CHECKSUM_BYTES, checksummedPut, toBytes, toKey, verifiedValue } from './layout.ts';
import type { KvOperation, KvPair, KvSnapshot, OrderedKv } from './ports.ts';

const SHADOW_PREFIX = '\x00sum/';
const EPOCH_KEY = toBytes('\x00sums');
const NUMBER_BYTES = 6;
const SHADOW_PAGE_SIZE = 512;

/**
 * Detects stale reads from LevelDB. For each overwritten value, a second key (its shadow) holds the
 * checksum of the newest version.
 */
export class ShadowSums {
  readonly #epoch: number;

  private constructor(epoch: number) {
    this.#epoch = epoch;
  }

  /** `flushSeq` is the sequence number of the last flush in `kv`. */
  static async open(kv: OrderedKv, flushSeq: number): Promise<ShadowSums> {
    const checksummed = await kv.get(EPOCH_KEY);
    const value = checksummed && verifiedValue(EPOCH_KEY, checksummed);
    const bytes = value?.length === 2 * NUMBER_BYTES ? Buffer.from(value) : undefined;
    const isSameEpoch = bytes?.readUIntBE(NUMBER_BYTES, NUMBER_BYTES) === flushSeq;
    return new ShadowSums(isSameEpoch ? bytes.readUIntBE(0, NUMBER_BYTES) : flushSeq + 1);
  }

  /**
   * The epoch marker that every flush writes. `open` starts a new epoch if a flush lacks it (SH2).
   */
  stamp(flushSeq: number): KvOperation {
    const bytes = Buffer.alloc(2 * NUMBER_BYTES);
    bytes.writeUIntBE(this.#epoch, 0, NUMBER_BYTES);
    bytes.writeUIntBE(flushSeq, NUMBER_BYTES, NUMBER_BYTES);
    return checksummedPut(EPOCH_KEY, bytes);
  }

  /**
   * The change of the shadow that must be in the same batch as `change` (SH1). `isNew`: the key is
   * not on disk yet.
   */
  changeFor(key: Key, change: KvOperation, isNew: boolean): KvOperation | undefined {
    if (isIndexKey(key) || (isNew && (isRecordKey(key) || isTombstoneKey(key)))) return undefined;
    // For keys other than records and tombstones, `isNew` is set without a read, so a shadow left
    // by a removed transaction may still exist.
    if (change.type === 'del' || isNew) return { type: 'del', key: shadowKey(key) };
    const bytes = Buffer.allocUnsafe(NUMBER_BYTES + CHECKSUM_BYTES);
    bytes.writeUIntBE(this.#epoch, 0, NUMBER_BYTES);
    bytes.set(change.value.subarray(-CHECKSUM_BYTES), NUMBER_BYTES);
    return checksummedPut(shadowKey(key), bytes);
  }

  /**
   * Whether the stored value is the newest version, or rightly absent.
   * `key` must not be in a batch that is being written.
   */
  isCurrent(kv: OrderedKv, key: Key, checksummed: Uint8Array | undefined): boolean {
    const name = shadowKey(key);
    const shadow = kv.getSync(name);
    return shadow === undefined || this.#agrees([name, shadow], checksummed);
  }

  /** The first stale or missing key from `gte` to the end of `page`, or to `lt` if it is empty. */
  async findStale(
    snapshot: KvSnapshot,
    { gte, lt }: { readonly gte: Key; readonly lt: Key },
    page: readonly KvPair[],
  ): Promise<Key | undefined> {
    const last = page.at(-1);
    const end = shadowKey(last === undefined ? lt : `${toKey(last[0])}\x00`);
    let values: Map<Key, Uint8Array> | undefined;
    for (let from = gte; ; ) {
      const range = { gte: shadowKey(from), lt: end, limit: SHADOW_PAGE_SIZE };
      const shadows = await snapshot.range(range);
      for (const shadow of shadows) {
        const key = toKey(shadow[0]).slice(SHADOW_PREFIX.length);
        values ??= new Map(page.map(([name, checksummed]) => [toKey(name), checksummed]));
        if (!this.#agrees(shadow, values.get(key))) return key;
        from = `${key}\x00`;
      }
      if (shadows.length < SHADOW_PAGE_SIZE) return undefined;
    }
  }

  #agrees([name, shadow]: KvPair, checksummed: Uint8Array | undefined): boolean {
    const value = verifiedValue(name, shadow);
    if (value?.length !== NUMBER_BYTES + CHECKSUM_BYTES) return false;
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    if (bytes.readUIntBE(0, NUMBER_BYTES) !== this.#epoch) return true;
    return (
      checksummed !== undefined &&
      bytes.subarray(NUMBER_BYTES).equals(checksummed.subarray(-CHECKSUM_BYTES))
    );
  }
}

function shadowKey(key: Key): Uint8Array {
  return toBytes(SHADOW_PREFIX + key);
}
