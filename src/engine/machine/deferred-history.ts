// A very large transaction stays live when it ends, and the leader's migration moves it into the
// history later. Its record would otherwise turn the small command that ends it into a large entry,
// and nothing paces those: a few dozen together use up the log's preallocated space.

import { Catalog, type MutableState, type ReadableState } from '../state/index.ts';
import type { TransactionDefinition } from '../transaction/index.ts';

const DEFERRED_BYTES_MIN = 256 * 1024;
/** An estimate, with its attempts. */
const ROW_BYTES = 256;

const DEFERRED = new Catalog<true>('deferredHistory', 1);
const NAME = 'any';

export function isDeferred({ payloads, branches }: TransactionDefinition): boolean {
  const bytes = payloads.reduce((sum, { length }) => sum + length, ROW_BYTES * branches.length);
  return bytes >= DEFERRED_BYTES_MIN;
}

/** Whether one has ended since the migration last began. */
export function hasDeferredHistory(state: ReadableState): boolean {
  return DEFERRED.get(state, NAME) !== undefined;
}

export function markDeferredHistory(state: MutableState): void {
  if (!hasDeferredHistory(state)) DEFERRED.put(state, NAME, true);
}

export function clearDeferredHistory(state: MutableState): void {
  DEFERRED.delete(state, NAME);
}
