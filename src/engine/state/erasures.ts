// Erasure markers. An erased transaction leaves a tombstone (tombstones.ts), and a marker that hides
// its record in the history, whose files are immutable. Each node's vacuum later rewrites the file.
//
//   0x17 gid    the expiry of the erased transaction
//
// Invariants
//   ER1. A history record counts as deleted if its gid has a marker and it expires no later. So
//        nodes read the same state, whichever of them have vacuumed their files.
//   ER2. A marker stays until the watermark has passed it, and its tombstone stays as long.

import { Catalog, type ReadableState } from './collections.ts';
import { catalogKey, gidBytes, type KeyRange } from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

export const ERASURE_MARKERS: KeyRange = { gte: '\x17', lt: '\x18' };

interface ErasureTotals {
  /** The transactions that were ever erased. */
  readonly count: number;
  /** Grows whenever a marker is added or deleted. */
  readonly revision: number;
}

/** Has the document `totals`, unless nothing was ever erased. */
export const ERASURES = new Catalog<ErasureTotals>('erasures', 1);
const TOTALS_KEY = catalogKey(ERASURES.name, 'totals');

export function erasureTotalsOf(state: ReadableState): ErasureTotals {
  return ERASURES.get(state, 'totals') ?? { count: 0, revision: 0 };
}

export function countErasures(state: MutableState, addedCount: number): void {
  const { count, revision } = erasureTotalsOf(state);
  ERASURES.put(state, 'totals', { count: count + addedCount, revision: revision + 1 });
}

/** Spares a cluster without erasures every lookup of a marker. */
export function hasErasures(state: ReadableState): boolean {
  return state.get(TOTALS_KEY) !== undefined;
}

/** `encodedGid` is `gidBytes(gid)`. */
export function markerKey(encodedGid: string): Key {
  return ERASURE_MARKERS.gte + encodedGid;
}

export function markerIn(state: ReadableState, encodedGid: string): Uint8Array | undefined {
  return hasErasures(state) ? state.get(markerKey(encodedGid)) : undefined;
}

export function isErasedGid(state: ReadableState, gid: string): boolean {
  return markerIn(state, gidBytes(gid)) !== undefined;
}
