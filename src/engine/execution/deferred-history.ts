// Defers moving a very large finished transaction into the history (docs/reference/glossary.md). It stays in
// the live state (LevelDB) until the leader's background migration moves it
// (replica/history-task.ts).
//
// Otherwise its history record would turn the small command that ends it into a large log entry.
// Such entries are not throttled, and a few dozen together use up the log's preallocated space.

import { Catalog, type MutableState, type ReadableState, variableBytesOf } from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';

const DEFERRED_BYTES_MIN = 256 * 1024;
/** The estimated size of a branch row with its attempts. */
const ROW_BYTES = 256;

/**
 * One replicated document, with the earliest expiry of the deferred transactions. Version 0.16.0
 * wrote `true` instead.
 */
const DEFERRED = new Catalog<number | true>('deferredHistory', 1);
const NAME = 'any';

/** Whether the transaction is too large to enter the history in the command that ends it. */
export function isDeferred({ definition, state }: Transaction): boolean {
  const rowBytes = ROW_BYTES * definition.branches.length;
  return variableBytesOf(definition) + rowBytes + state.result.length >= DEFERRED_BYTES_MIN;
}

/**
 * The earliest expiry of the deferred transactions that have ended since the migration last began.
 */
export function deferredExpiryMs(state: ReadableState): number | undefined {
  const stored = DEFERRED.get(state, NAME);
  return stored === true ? 0 : stored;
}

export function hasDeferredHistory(state: ReadableState): boolean {
  return deferredExpiryMs(state) !== undefined;
}

export function markDeferredHistory(state: MutableState, expiresMs: number): void {
  if (expiresMs < (deferredExpiryMs(state) ?? Infinity)) DEFERRED.put(state, NAME, expiresMs);
}

export function clearDeferredHistory(state: MutableState): void {
  DEFERRED.delete(state, NAME);
}
