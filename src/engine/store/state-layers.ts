// The layers of the state, as in an LSM tree. An overlay is a memtable of applied changes that are
// not flushed yet. The active overlay takes writes, and the frozen one is being flushed. Below them
// are LevelDB and the history (docs/reference/glossary.md).
//
// Invariants
//   LY1. What `#cache` contains is what LevelDB has, and what `#absent` contains is what it lacks,
//        except for keys in the frozen overlay. Only synchronous reads and flushes write to them, so
//        nothing in them is older than what was written since.
//   LY2. Memory is counted in whole Raft log entries, because a value may be a view into an entry's
//        buffer, and then keeps all of it in memory.

import { copyIfSmallView } from '../../base/bytes.ts';
import { assertThat } from '../../raft/index.ts';
import { indexPairsOf, type Pair } from '../history/index.ts';
import { isClusterKey, type Key, type KeyRange } from '../state/index.ts';
import { Overlay, type OverlayEntry, type SortedMap } from './overlay.ts';
import type { RecordFilter } from './record-filter.ts';
import { ReadCache } from './verifying-reader.ts';

/** A key that is in memory. An undefined value means that the key does not exist. */
export type InMemoryValue = Pick<OverlayEntry, 'value'>;

/** Values encoded on this node share buffers of this size (state/format.ts). */
const SHARED_BLOCK_BYTES = 16 * 1024;
const ABSENT_KEYS_MAX = 256;
const ABSENT: InMemoryValue = { value: undefined };

/** The in-memory layers above LevelDB: the active and frozen memtables, and the read cache. */
export class StateLayers {
  /** The time up to which the history has expired, as of the applied index. */
  watermarkMs = 0;
  readonly #records: Pick<RecordFilter, 'add' | 'delete'>;
  readonly #cache: ReadCache;
  /** Every new transaction reads some cluster-wide keys, which most clusters never write. */
  readonly #absent = new Set<Key>();
  #active: Overlay;
  #frozen: Overlay | undefined;
  /** Bytes of the log's entries that the active overlay may keep in memory. */
  #entryBytes = 0;

  /** `records` is notified of the keys that each flush writes or deletes. */
  constructor(readCacheBytesMax: number, records: Pick<RecordFilter, 'add' | 'delete'>) {
    this.#records = records;
    this.#cache = new ReadCache(readCacheBytesMax);
    this.#active = new Overlay();
  }

  get activeBytes(): number {
    return Math.max(this.#active.bytes, this.#entryBytes);
  }
  /** The size of the changes alone, without the log entries that they keep in memory. */
  get changedBytes(): number {
    return this.#active.bytes;
  }
  get activeKeys(): number {
    return this.#active.size + this.#active.records.size;
  }
  get frozenBytes(): number {
    return this.#frozen?.bytes ?? 0;
  }
  get cacheBytes(): number {
    return this.#cache.bytes;
  }

  /** Returns undefined if the key is not in memory, so that LevelDB must be read. */
  lookup(key: Key): InMemoryValue | undefined {
    const entry = this.#active.get(key) ?? this.#frozen?.get(key);
    if (entry !== undefined) return entry;
    const value = this.#cache.get(key);
    if (value !== undefined) return { value };
    return isClusterKey(key) && this.#absent.has(key) ? ABSENT : undefined;
  }

  /** A finished transaction's history record that is not flushed yet, even if it has expired. */
  record(key: Key): Uint8Array | undefined {
    return this.#active.records.get(key) ?? this.#frozen?.records.get(key);
  }

  addRecord(key: Key, record: Uint8Array): void {
    this.#active.addRecord(key, record);
  }

  /** The secondary index entries in `range` of the unflushed history records, in no order. */
  indexPairs(range: KeyRange): readonly Pair[] {
    return [this.#active, this.#frozen].flatMap((overlay) =>
      indexPairsOf(overlay?.records ?? [], range),
    );
  }

  /** Caches what was read from LevelDB in this event loop iteration (LY1). */
  remember(key: Key, value: Uint8Array | undefined): void {
    if (value !== undefined) this.#cache.set(key, value);
    else if (isClusterKey(key)) {
      if (this.#absent.size === ABSENT_KEYS_MAX) this.#absent.clear();
      this.#absent.add(key);
    }
  }

  /** Accounts for a log entry of `bytes` bytes, whose values are about to be put (LY2). */
  countEntryBytes(bytes: number): void {
    this.#entryBytes += bytes;
  }

  /** `isNew`: no layer has the key. */
  put(key: Key, value: Uint8Array, isNew: boolean): void {
    const before = this.#active.get(key);
    const absentBelow =
      before === undefined ? isNew || this.#isAbsentBelow(key) : before.absentBelow;
    this.#active.set(key, { value, absentBelow }, before);
  }

  delete(key: Key): void {
    const before = this.#active.get(key);
    const absentBelow = before === undefined ? this.#isAbsentBelow(key) : before.absentBelow;
    if (!absentBelow) this.#active.set(key, { value: undefined, absentBelow: false }, before);
    else if (before !== undefined) this.#active.remove(key, before);
  }

  /**
   * Updates the secondary indexes. An index key is a prefix followed by `name`, such as a gid.
   * Replaces the keys with the prefixes `before` by keys with the prefixes `after`.
   */
  move(name: string, before: readonly string[], after: readonly string[]): void {
    this.#active.move(name, before, after);
  }

  /** Starts a flush: the active overlay becomes the frozen one. */
  freeze(): Overlay {
    assertThat(this.#frozen === undefined, 'one flush runs at a time');
    const frozen = this.#active;
    frozen.applyPendingMoves();
    this.#frozen = frozen;
    this.#active = new Overlay();
    this.#entryBytes = 0;
    return frozen;
  }

  /** LevelDB now has this frozen entry. Call it for all of them before `dropFrozen`. */
  written(key: Key, { value, absentBelow }: OverlayEntry): void {
    if (value === undefined) this.#records.delete(key);
    else this.#records.add(key);
    if (isClusterKey(key)) this.#absent.delete(key);
    // Most new keys belong to transactions that have already ended, and are never read again.
    if (absentBelow) return;
    // Keys without a value are index keys, which are read only as ranges.
    if (value === undefined || value.length === 0) this.#cache.delete(key);
    else this.#cache.set(key, value);
  }

  /** Call after each entry, so that the next range read does not have to sort everything. */
  sortSome(): void {
    this.#active.sortSome();
  }

  /** Copies the active overlay's values, so that they no longer keep log entries in memory. */
  detachFromEntries(): void {
    this.#active.copyValues(detachFromEntry);
    this.#entryBytes = 0;
  }

  /** Ends a flush: drops the frozen overlay. */
  dropFrozen(): void {
    this.#frozen = undefined;
  }

  /** Immutable snapshots of `range` in the overlays, newest first. */
  images(range: KeyRange): readonly SortedMap<OverlayEntry>[] {
    const overlays = this.#frozen === undefined ? [this.#active] : [this.#active, this.#frozen];
    return overlays.filter((overlay) => overlay.size > 0).map((overlay) => overlay.image(range));
  }

  /** Whether the layers below the active overlay are known to lack the key. */
  #isAbsentBelow(key: Key): boolean {
    const entry = this.#frozen?.get(key);
    return entry !== undefined && entry.value === undefined;
  }
}

/**
 * Copies a value out of a log entry's buffer. A value in a small shared block is not copied,
 * because values that were encoded together are also flushed together.
 */
function detachFromEntry(value: Uint8Array): Uint8Array {
  return value.buffer.byteLength <= SHARED_BLOCK_BYTES ? value : copyIfSmallView(value);
}
