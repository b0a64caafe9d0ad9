// The decoded transactions that the transaction table keeps between log entries, within a memory bound.

import { SlotMap } from '../../base/slot-map.ts';
import { type Key, SHARED_BLOCK_BYTES } from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';

export interface Records {
  readonly definition: Uint8Array;
  readonly state: Uint8Array;
}

/** Built once per transaction: a concatenated string is flattened and hashed on each lookup. */
export interface RecordKeys {
  readonly gid: string;
  readonly definition: Key;
  readonly state: Key;
}

interface CacheEntry extends Records {
  readonly keys: RecordKeys;
  readonly transaction: Transaction;
  /**
   * Small records are slices of pooled memory blocks (state/format.ts). This is the block that was
   * in use when these were written.
   */
  readonly blockNumber: number;
}

/** Enough for some 5,000 small transactions. The others are decoded when a command needs them. */
const CACHE_BYTES_MAX = 32 * 1024 * 1024;

/** Approximate memory of an entry besides its records: objects and GC headroom. */
const CACHE_OVERHEAD_BYTES = 6 * 1024;

/** One record keeps its whole block in memory, so those of older blocks are evicted. */
const CACHE_BLOCKS_MAX = CACHE_BYTES_MAX / SHARED_BLOCK_BYTES;

/** A cache of decoded unfinished transactions, so that not every call result has to decode one. */
export class TransactionCache {
  readonly #byGid = new SlotMap<string, CacheEntry>();
  #bytes = 0;
  #blockNumber = 0;

  get(gid: string): CacheEntry | undefined {
    return this.#byGid.get(gid);
  }

  set(gid: string, cached: CacheEntry): void {
    this.delete(gid);
    this.#byGid.set(gid, cached);
    this.#bytes += sizeOf(cached);
    const { blockNumber } = cached;
    if (this.#bytes <= CACHE_BYTES_MAX && blockNumber === this.#blockNumber) return;
    this.#blockNumber = blockNumber;
    for (const oldest of this.#byGid.keys()) {
      const age = blockNumber - (this.#byGid.get(oldest)?.blockNumber ?? 0);
      if (this.#bytes <= CACHE_BYTES_MAX && age < CACHE_BLOCKS_MAX) return;
      this.delete(oldest);
    }
  }

  delete(gid: string): void {
    const known = this.#byGid.get(gid);
    if (known === undefined) return;
    this.#byGid.delete(gid);
    this.#bytes -= sizeOf(known);
  }

  clear(): void {
    this.#byGid.clear();
    this.#bytes = 0;
  }
}

function sizeOf({ definition, state }: Records): number {
  return definition.length + state.length + CACHE_OVERHEAD_BYTES;
}
