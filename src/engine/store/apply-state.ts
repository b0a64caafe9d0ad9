// Synchronous reads and writes of the state, for executing commands and applying Raft log entries.
// Writes go to the overlay, a memtable of changes that are not flushed yet. Below it are LevelDB
// and the history (docs/reference/glossary.md).
//
// Invariants
//   AS1. An entry is applied within one event loop iteration, from its first change to its end. So
//        no reader and no flush ever sees a part of it.
//   AS2. The applied index only grows.

import { assertThat, type Configuration } from '../../raft/index.ts';
import {
  expiryOfValue,
  HISTORY_KEYS_FROM,
  IncompleteTransactionError,
  isHistoryKey,
  type Key,
  type MutableState,
  prefixesToWrite,
  WATERMARK_KEY,
} from '../state/index.ts';
import type { HistoryReader } from './history-reader.ts';
import { type AppliedPosition, KEY_BYTES_MAX, KEYS_FROM } from './layout.ts';
import type { LostRecords } from './lost-records.ts';
import type { RecordFilter } from './record-filter.ts';
import type { SharedKv } from './shared-kv.ts';
import { StateDigest } from './state-digest.ts';
import type { StateLayers } from './state-layers.ts';
import type { VerifyingReader } from './verifying-reader.ts';

/** What entries are applied to: for each entry its changes, and then `commitBatch`. */
export interface ApplyTarget extends MutableState {
  /** Whether a definition is stored, as far as memory knows. It reads no disk, and never throws. */
  hasDefinition(key: Key): boolean;
  /**
   * Counts the memory of a log entry of this size. The values that are put next are views into its
   * buffer, and keep it in memory.
   */
  countEntryBytes(bytes: number): void;
  /** Ends an entry. Call it even without changes, so that the digest is known at each index. */
  commitBatch(applied: {
    readonly index: number;
    readonly term: number;
    readonly timeMs: number;
    /** Present when the entry is a configuration: it goes into snapshots. */
    readonly configuration?: Configuration;
  }): void;
  /** Await the result before applying more. Undefined if the overlay is not full. */
  backpressure(): Promise<void> | undefined;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly appliedTimeMs: number;
  /** The configuration in force at the applied index. */
  readonly configuration: Configuration;
  /** Digest at the applied index. */
  digest(): bigint;
}

export interface ApplyStart {
  readonly applied: AppliedPosition;
  readonly configuration: Configuration;
}

export class ApplyState implements ApplyTarget {
  readonly #layers: StateLayers;
  readonly #sharedKv: SharedKv;
  readonly #reader: VerifyingReader;
  readonly #records: Pick<RecordFilter, 'mayHave' | 'mustHave'>;
  readonly #lost: LostRecords;
  readonly #history: HistoryReader;
  readonly #overlayBytesMax: number;
  readonly #digest: StateDigest;
  #applied: Omit<AppliedPosition, 'digest'>;
  #configuration: Configuration;
  #isEntryOpen = false;
  #capacity: { readonly promise: Promise<void>; readonly resolve: () => void } | undefined;
  #diskReadCount = 0;
  /** Called after each applied entry. The flusher sets it. */
  onCommit: () => void = () => undefined;

  constructor(
    deps: {
      readonly layers: StateLayers;
      readonly sharedKv: SharedKv;
      readonly reader: VerifyingReader;
      readonly records: Pick<RecordFilter, 'mayHave' | 'mustHave'>;
      readonly lost: LostRecords;
      readonly history: HistoryReader;
    },
    start: ApplyStart,
    overlayBytesMax: number,
  ) {
    this.#layers = deps.layers;
    this.#sharedKv = deps.sharedKv;
    this.#reader = deps.reader;
    this.#records = deps.records;
    this.#lost = deps.lost;
    this.#history = deps.history;
    this.#overlayBytesMax = overlayBytesMax;
    this.#applied = start.applied;
    this.#configuration = start.configuration;
    this.#digest = new StateDigest(start.applied.digest);
  }

  get appliedIndex(): number {
    return this.#applied.index;
  }
  get appliedTerm(): number {
    return this.#applied.term;
  }
  get appliedTimeMs(): number {
    return this.#applied.timeMs;
  }
  get configuration(): Configuration {
    return this.#configuration;
  }
  get diskReadCount(): number {
    return this.#diskReadCount;
  }
  /** True while an entry is being applied. The overlay must not be frozen for a flush then. */
  get isEntryOpen(): boolean {
    return this.#isEntryOpen;
  }

  /**
   * Reads the disk if the key is not in memory, which takes some microseconds.
   * @throws {STATE_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED,
   * IncompleteTransactionError}
   */
  get(key: Key): Uint8Array | undefined {
    if (isHistoryKey(key)) return this.#history.getSync(key);
    const known = this.#layers.lookup(key);
    if (known !== undefined) return known.value;
    this.#lost.requireNotBlocked(key);
    return this.#records.mayHave(key) ? this.#read(key) : undefined;
  }

  hasDefinition(key: Key): boolean {
    const known = this.#layers.lookup(key);
    return known === undefined ? this.#records.mustHave(key) : known.value !== undefined;
  }

  countEntryBytes(bytes: number): void {
    this.#layers.countEntryBytes(bytes);
  }

  /** The store keeps `value`: it must not be changed afterwards. */
  put(key: Key, value: Uint8Array, isNew = false): void {
    if (isHistoryKey(key)) {
      this.#isEntryOpen = true;
      this.#layers.addRecord(key, value);
    } else {
      this.#mutate(key);
      this.#layers.put(key, value, isNew);
      // The watermark is the time up to which the history has expired.
      if (key === WATERMARK_KEY) this.#layers.watermarkMs = expiryOfValue(value);
    }
    this.#digest.put(key, value);
  }

  delete(key: Key): void {
    this.#mutate(key);
    this.#layers.delete(key);
    this.#digest.delete(key);
  }

  reindex(name: string, before: readonly string[], after: readonly string[]): void {
    this.#isEntryOpen = true;
    this.#layers.move(name, prefixesToWrite(before), prefixesToWrite(after));
    this.#digest.move(name, before, after);
  }

  commitBatch(applied: Parameters<ApplyTarget['commitBatch']>[0]): void {
    assertThat(applied.index > this.#applied.index, 'the applied index grows (AS2)');
    this.#applied = { index: applied.index, term: applied.term, timeMs: applied.timeMs };
    if (applied.configuration !== undefined) this.#configuration = applied.configuration;
    this.#isEntryOpen = false;
    this.#layers.sortSome();
    this.onCommit();
  }

  backpressure(): Promise<void> | undefined {
    const layers = this.#layers;
    if (layers.activeBytes < this.#overlayBytesMax) return undefined;
    // When the same keys are overwritten, little of the retained log entries is still in use. So
    // copy the values out, which frees the entries, instead of waiting for a flush.
    if (layers.changedBytes < this.#overlayBytesMax / 2) {
      layers.detachFromEntries();
      return undefined;
    }
    if (this.#capacity === undefined) {
      let resolve: () => void = () => undefined;
      const promise = new Promise<void>((done) => (resolve = done));
      this.#capacity = { promise, resolve };
    }
    return this.#capacity.promise;
  }

  /**
   * Ends the backpressure: the overlay that takes writes is empty again, or the store is closing.
   */
  endBackpressure(): void {
    this.#capacity?.resolve();
    this.#capacity = undefined;
  }

  digest(): bigint {
    return this.#digest.value();
  }

  /** The position and digest of the applied state, for a flush. */
  applied(): AppliedPosition {
    return { ...this.#applied, digest: this.#digest.value() };
  }

  #mutate(key: Key): void {
    assertThat(
      key >= KEYS_FROM && key < HISTORY_KEYS_FROM && key.length <= KEY_BYTES_MAX,
      'a key is outside of the keyspace of the machine',
    );
    this.#isEntryOpen = true;
  }

  #read(key: Key): Uint8Array | undefined {
    this.#diskReadCount += 1;
    const kv = this.#sharedKv.acquire();
    try {
      const value = this.#reader.read(kv, key);
      if (value === undefined) this.#lost.missed(key);
      this.#layers.remember(key, value);
      return value;
    } catch (error) {
      throw error instanceof IncompleteTransactionError ? error : this.#reader.failure(error, key);
    } finally {
      this.#sharedKv.release();
    }
  }
}
