// One LevelDB directory of memory-kv.ts: its tables and write-ahead logs, and what an open makes of them.

import type { SortedMap } from '../../src/engine/store/overlay.ts';
import type { KvOperation, KvPair, KvRange } from '../../src/engine/store/ports.ts';

export type Tree = SortedMap<Uint8Array>;

export interface WalRecord {
  readonly operations: readonly KvOperation[];
  readonly bytes: number;
  synced: boolean;
  acknowledged: boolean;
  /** Written behind a torn fragment (memory-kv.ts KV2) or inside a damaged block (memory-kv.ts KV5): gone at the next open. */
  doomed: boolean;
}

export interface Wal {
  readonly records: WalRecord[];
  bytes: number;
  torn: boolean;
}

export interface Directory {
  /** Tables: safe from everything but a flipped bit in a value. */
  base: Tree;
  /** Oldest first; at most two. */
  wals: Wal[];
  /** What the last write of each key replaced (memory-kv.ts KV11). */
  readonly previous: Map<string, Uint8Array>;
  /** The name survives a power cut. */
  nameDurable: boolean;
  open: boolean;
}

export function recordsUpTo(wal: Wal, record: WalRecord): readonly WalRecord[] {
  return wal.records.slice(0, wal.records.indexOf(record) + 1);
}

export function newWal(): Wal {
  return { records: [], bytes: 0, torn: false };
}

/** What opening finds becomes a table (memory-kv.ts KV6); what is doomed is silently not found. */
export function recover(directory: Directory): void {
  const base = directory.base.clone();
  for (const wal of directory.wals) {
    for (const record of wal.records) if (!record.doomed) applyTo(base, record.operations);
  }
  directory.base = base;
  directory.wals = [newWal()];
}

/** The memtable becomes a table: also what was doomed in the log, if it was acknowledged. */
export function foldOldest(directory: Directory): void {
  const oldest = directory.wals.shift();
  for (const record of oldest?.records ?? []) applyTo(directory.base, record.operations);
}

/** Everything acknowledged becomes a table; what is in flight stays in its log. */
export function fold(directory: Directory): void {
  directory.base = visible(directory);
  for (const wal of directory.wals) {
    const inFlight = wal.records.filter((record) => !record.acknowledged);
    wal.records.splice(0, wal.records.length, ...inFlight);
  }
}

export function visible(directory: Directory): Tree {
  const tree = directory.base.clone();
  for (const wal of directory.wals) {
    for (const record of wal.records) if (record.acknowledged) applyTo(tree, record.operations);
  }
  return tree;
}

export function applyTo(tree: Tree, operations: readonly KvOperation[]): void {
  for (const operation of operations) {
    if (operation.type === 'put') tree.set(toText(operation.key), operation.value);
    else tree.delete(toText(operation.key));
  }
}

export function copyOperation(operation: KvOperation): KvOperation {
  return operation.type === 'put'
    ? { type: 'put', key: new Uint8Array(operation.key), value: new Uint8Array(operation.value) }
    : { type: 'del', key: new Uint8Array(operation.key) };
}

export function collect(tree: Tree, range: KvRange): readonly KvPair[] {
  const from = toText(range.gte);
  const to = toText(range.lt);
  const pairs: KvPair[] = [];
  let bytes = 0;
  const entries =
    range.reverse === true ? tree.entriesReversed(to, undefined, true) : tree.entries(from);
  for (const [key, value] of entries) {
    if (range.reverse === true ? key < from : key >= to) break;
    if (pairs.length >= range.limit || bytes >= (range.bytesMax ?? Infinity)) break;
    pairs.push([fromText(key), new Uint8Array(value)]);
    bytes += key.length + value.length;
  }
  return pairs;
}

export function toText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}

export function fromText(key: string): Uint8Array {
  return new Uint8Array(Buffer.from(key, 'latin1'));
}
