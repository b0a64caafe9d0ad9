// A very large transaction stays live when it ends, and the leader's migration moves it into the
// history later. Its record would otherwise turn the small command that ends it into a large entry,
// and nothing paces those: a few dozen together use up the log's preallocated space.

import { Catalog, type MutableState, type ReadableState, variableBytesOf } from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';

const DEFERRED_BYTES_MIN = 256 * 1024;
/** An estimate, with its attempts. */
const ROW_BYTES = 256;

/** Their earliest expiry. 0.16.0 wrote `true`. */
const DEFERRED = new Catalog<number | true>('deferredHistory', 1);
const NAME = 'any';

export function isDeferred({ definition, state }: Transaction): boolean {
  const rowBytes = ROW_BYTES * definition.branches.length;
  return variableBytesOf(definition) + rowBytes + state.result.length >= DEFERRED_BYTES_MIN;
}

/** The earliest expiry of those that have ended since the migration last began. */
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
