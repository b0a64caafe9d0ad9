// The overlay is an in-memory layer over LevelDB, like a memtable: applied changes that are not yet
// flushed, with tombstones. A flush freezes the active overlay.
//
// Most transactions end before the next flush and range reads are rare, so keys are sorted lazily.
// Index keys (`prefix + name`, without a value) are created lazily too: when a name, such as a gid,
// moves between prefixes several times, only its first and last prefixes matter.
//
// Invariant
//   OV1. If an entry has `absentBelow`, no layer below has its key. So when it is deleted, no
//        tombstone is needed.

import { createRequire } from 'node:module';
import type sortedBtree from 'sorted-btree';
import type { Key, KeyRange } from '../state/index.ts';

export interface OverlayEntry {
  /** Undefined for a tombstone. */
  readonly value: Uint8Array | undefined;
  /** No lower layer has the key, so deleting it needs no tombstone (OV1). */
  readonly absentBelow: boolean;
}

interface Move {
  readonly before: readonly string[];
  after: readonly string[];
}

/** The approximate memory overhead of an entry, besides its bytes. */
const ENTRY_OVERHEAD_BYTES = 160;
/**
 * Sorting this many keys in a range read takes about 10 ms. Any excess is sorted in batches while
 * log entries are applied.
 */
const UNSORTED_MAX = 16_384;
const SORT_BATCH_MAX = 4_096;
/** Removing a few keys from the front of a long array costs as much as removing many. */
const SORT_BATCH_MIN = 512;
const NO_VALUE = new Uint8Array(0);
const TOMBSTONE: OverlayEntry = { value: undefined, absentBelow: false };
const NEW_INDEX_KEY: OverlayEntry = { value: NO_VALUE, absentBelow: true };
const OLD_INDEX_KEY: OverlayEntry = { value: NO_VALUE, absentBelow: false };

/** A memtable: the applied changes that are not yet flushed. */
export class Overlay {
  /**
   * New records for the history (docs/reference/glossary.md). They go to those files instead of LevelDB, and
   * are never sorted here.
   */
  readonly records = new Map<Key, Uint8Array>();
  readonly #byKey = new Map<Key, OverlayEntry>();
  /** The sorted keys, each as of the last range read that covered its kind. */
  readonly #sorted: SortedMap<OverlayEntry> = createSortedMap<OverlayEntry>();
  /** Keys that changed since they were last sorted, possibly with duplicates. */
  #unsorted: Key[] = [];
  /** The pending index changes by name. Their index keys are not among the entries yet. */
  #moves = new Map<string, Move>();
  /**
   * The range of kinds (a key's first byte) that the last range read sorted. A change resets it.
   */
  #sortedKinds: { readonly first: number; readonly last: number } | undefined;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** The number of keys. All index keys of one name count as one. */
  get size(): number {
    return this.#byKey.size + this.#moves.size;
  }

  get(key: Key): OverlayEntry | undefined {
    return this.#byKey.get(key);
  }

  /** `before` must be the result of `get(key)`. */
  set(key: Key, entry: OverlayEntry, before: OverlayEntry | undefined): void {
    this.#byKey.set(key, entry);
    this.#changed(key);
    this.#bytes +=
      before === undefined
        ? key.length + ENTRY_OVERHEAD_BYTES + sizeOf(entry)
        : sizeOf(entry) - sizeOf(before);
  }

  addRecord(key: Key, record: Uint8Array): void {
    this.records.set(key, record);
    this.#bytes += key.length + ENTRY_OVERHEAD_BYTES + record.length;
  }

  remove(key: Key, before: OverlayEntry): void {
    this.#byKey.delete(key);
    this.#changed(key);
    this.#bytes -= key.length + ENTRY_OVERHEAD_BYTES + sizeOf(before);
  }

  /** Moves the index keys of `name` from the prefixes `before` to the prefixes `after`. */
  move(name: string, before: readonly string[], after: readonly string[]): void {
    this.#sortedKinds = undefined;
    const known = this.#moves.get(name);
    if (known !== undefined) {
      known.after = after;
      return;
    }
    this.#moves.set(name, { before, after });
    this.#bytes += name.length + ENTRY_OVERHEAD_BYTES;
  }

  /**
   * An immutable sorted snapshot. It is valid only within `range`, so that a read of a few
   * unfinished transactions does not sort the keys of thousands of finished ones.
   */
  image({ gte, lt }: KeyRange): SortedMap<OverlayEntry> {
    // The first byte of a key is its kind.
    const first = gte === '' ? 0 : gte.charCodeAt(0);
    const last = lt.charCodeAt(0) - (lt.length === 1 ? 1 : 0);
    if (this.#sortedKinds?.first !== first || this.#sortedKinds.last !== last) {
      this.#sortWhere((key) => key.charCodeAt(0) >= first && key.charCodeAt(0) <= last);
      this.#sortedKinds = { first, last };
    }
    return this.#sorted.clone();
  }

  #sortWhere(isWanted: (keyOrPrefix: string) => boolean): void {
    this.#moves.forEach((move, name) => {
      if (!move.before.some(isWanted) && !move.after.some(isWanted)) return;
      this.#moves.delete(name);
      this.#makeIndexKeys(name, move);
    });
    const wanted = this.#unsorted.filter(isWanted);
    if (wanted.length === 0) return;
    this.#sort(wanted);
    this.#unsorted = this.#unsorted.filter((key) => !isWanted(key));
  }

  #changed(key: Key): void {
    this.#unsorted.push(key);
    this.#sortedKinds = undefined;
  }

  get unsortedCount(): number {
    return this.#unsorted.length + this.#moves.size;
  }

  /** Sorts one batch of keys, if more than `countMax` are unsorted. */
  sortSome(countMax = UNSORTED_MAX): void {
    let count = this.unsortedCount - countMax;
    if (count <= 0) return;
    count = Math.min(Math.max(count, SORT_BATCH_MIN), SORT_BATCH_MAX);
    for (const [name, move] of this.#moves) {
      if (count === 0) return;
      count -= 1;
      this.#moves.delete(name);
      this.#makeIndexKeys(name, move);
    }
    this.#sort(this.#unsorted.splice(0, count));
  }

  /** Copies all values, because each may be a small view that keeps a large log entry in memory. */
  copyValues(copy: (value: Uint8Array) => Uint8Array): void {
    for (const [key, record] of this.records) this.records.set(key, copy(record));
    for (const [key, { value, absentBelow }] of this.#byKey) {
      if (value === undefined || value.length === 0) continue;
      this.#byKey.set(key, { value: copy(value), absentBelow });
      this.#changed(key);
    }
  }

  /** Turns all pending moves into index keys. */
  applyPendingMoves(): void {
    if (this.#moves.size === 0) return;
    const moves = this.#moves;
    this.#moves = new Map();
    for (const [name, move] of moves) this.#makeIndexKeys(name, move);
  }

  #makeIndexKeys(name: string, { before, after }: Move): void {
    this.#bytes -= name.length + ENTRY_OVERHEAD_BYTES;
    for (const prefix of before) if (!after.includes(prefix)) this.#deleteIndexKey(prefix + name);
    for (const prefix of after) if (!before.includes(prefix)) this.#putIndexKey(prefix + name);
  }

  #sort(keys: readonly Key[]): void {
    for (const key of keys) {
      const entry = this.#byKey.get(key);
      if (entry === undefined) this.#sorted.delete(key);
      else this.#sorted.set(key, entry);
    }
  }

  /** The entries themselves, in no order; only for a frozen overlay. */
  entries(): IterableIterator<[Key, OverlayEntry]> {
    return this.#byKey.entries();
  }

  /** If this overlay lacks the index key, a lower layer has it: the caller has seen it. */
  #deleteIndexKey(key: Key): void {
    const entry = this.#byKey.get(key);
    if (entry?.absentBelow === true) this.remove(key, entry);
    else this.set(key, TOMBSTONE, entry);
  }

  #putIndexKey(key: Key): void {
    const entry = this.#byKey.get(key);
    this.set(key, entry?.absentBelow === false ? OLD_INDEX_KEY : NEW_INDEX_KEY, entry);
  }
}

function sizeOf(entry: OverlayEntry): number {
  return entry.value?.length ?? 0;
}

// ------------------------------------------------------------------------------------------------
// A copy-on-write B+ tree. Latin1 keys sort by code unit, which is LevelDB's byte order. The
// package is CommonJS, and its default export differs between loaders.

const { default: BTree } = createRequire(import.meta.url)('sorted-btree') as typeof sortedBtree;

export type SortedMap<V> = sortedBtree.default<string, V>;

function compareKeys(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function createSortedMap<V>(): SortedMap<V> {
  return new BTree<string, V>(undefined, compareKeys);
}
