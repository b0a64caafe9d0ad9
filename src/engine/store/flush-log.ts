// The flush log lists recent flushes. It is stored in LevelDB, numbered without a gap. If LevelDB
// silently loses a batch from the middle of its log (an unsynced file, a bit flip), the check at
// the next start finds the gap.
//
// Invariant
//   LD1. Every batch that may still be in a log file of LevelDB has a flush log entry. There
//        are at most two such files, because LevelDB starts a new one only after the previous
//        memtable is written to an SSTable. Each holds at most one write buffer and one batch.
//        Opening the database rewrites both into SSTables, so only batches since then count.

import type { StoreConfig } from './config.ts';
import {
  type AppliedPosition,
  checksummedPut,
  encodeFlushLogEntry,
  flushLogKey,
  type StateMeta,
} from './layout.ts';
import type { KvOperation } from './ports.ts';

/**
 * The minimum that a flush log entry and the `StateMeta` record add to a batch: keys of 16 and 5
 * bytes, values of 32 and 62.
 */
const BOOKKEEPING_BYTES = 115;
/** The most flush log entries that one batch deletes. */
const DELETES_MAX = 1_000;

/** Numbers the flushes to LevelDB, so that a lost batch shows as a gap at the next start. */
export class FlushLog {
  readonly #config: Pick<StoreConfig, 'flushLogEntriesMin' | 'writeBufferBytes'>;
  /** Number of the last batch before this open. */
  readonly #lastAtOpen: number;
  /** `bytesTotal` after each batch since the open. */
  #totals: number[] = [];
  /** How many of the oldest elements were removed from `#totals`. */
  #trimmedCount = 0;
  #largestBatchBytes = 0;
  #last: number;
  #first: number;
  #bytesTotal: number;

  constructor(
    meta: Pick<StateMeta, 'flushSeq' | 'firstFlushSeq' | 'bytesTotal'>,
    config: Pick<StoreConfig, 'flushLogEntriesMin' | 'writeBufferBytes'>,
  ) {
    this.#config = config;
    this.#lastAtOpen = meta.flushSeq;
    this.#last = meta.flushSeq;
    this.#first = meta.firstFlushSeq;
    this.#bytesTotal = meta.bytesTotal;
  }

  get last(): number {
    return this.#last;
  }

  /** The flush log's operations for the next batch, and the `StateMeta` to write with them. */
  next(
    applied: AppliedPosition,
    batchBytes: number,
  ): { readonly operations: readonly KvOperation[]; readonly meta: Omit<StateMeta, 'history'> } {
    this.#last += 1;
    const bytes = batchBytes + BOOKKEEPING_BYTES;
    this.#bytesTotal += bytes;
    this.#largestBatchBytes = Math.max(this.#largestBatchBytes, bytes);
    this.#totals.push(this.#bytesTotal);
    const operations: KvOperation[] = [
      checksummedPut(
        flushLogKey(this.#last),
        encodeFlushLogEntry({
          flushSeq: this.#last,
          appliedIndex: applied.index,
          digest: applied.digest,
          bytesTotal: this.#bytesTotal,
        }),
      ),
    ];
    while (operations.length <= DELETES_MAX && this.#mayDelete(this.#first)) {
      operations.push({ type: 'del', key: flushLogKey(this.#first) });
      this.#first += 1;
    }
    this.#trim();
    return {
      operations,
      meta: {
        ...applied,
        flushSeq: this.#last,
        firstFlushSeq: this.#first,
        bytesTotal: this.#bytesTotal,
      },
    };
  }

  #mayDelete(flushSeq: number): boolean {
    if (this.#last - flushSeq < this.#config.flushLogEntriesMin) return false;
    if (flushSeq <= this.#lastAtOpen) return true;
    const total = this.#totals[flushSeq - this.#lastAtOpen - 1 - this.#trimmedCount] ?? 0;
    const windowBytes = 2 * (this.#config.writeBufferBytes + this.#largestBatchBytes);
    return this.#bytesTotal - total > windowBytes;
  }

  #trim(): void {
    const trimmableCount = this.#first - this.#lastAtOpen - 1 - this.#trimmedCount;
    if (trimmableCount < DELETES_MAX) return;
    this.#totals = this.#totals.slice(trimmableCount);
    this.#trimmedCount += trimmableCount;
  }
}
