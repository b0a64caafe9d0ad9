// A checksum of the changes that a node has applied so far, and of its data in a key range. Nodes
// compare it to detect divergence.
//
// It must be equal on all healthy nodes at the same log index, whatever each has flushed to disk.
// So it is computed from what a reader sees, and the end of its range depends on keys and values,
// not on LevelDB's pages. Nodes of different versions compare it, so a change to the computation
// needs a new request format.

import type { Comparison } from '../commands/index.ts';
import type { Key } from '../state/index.ts';
import { StateDigest } from './state-digest.ts';
import type { Store } from './store.ts';

export interface RangeChecksum {
  readonly checksum: bigint;
  /** The first key that the checksum does not cover. */
  readonly next: Key;
}

/**
 * Checksums the state as of the call. Entries may be applied while it is read.
 * @throws {STATE_DAMAGED, HISTORY_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED}
 */
export async function checksumOfRange(
  store: Store,
  range: Comparison['range'],
): Promise<RangeChecksum> {
  const digest = new StateDigest(store.apply.digest());
  const pairs = range.bytesMax === 0 ? [] : await store.reader.range(range);
  let bytes = 0;
  for (const [key, value] of pairs) {
    digest.put(key, value);
    bytes += key.length + value.length;
  }
  const last = pairs.at(-1);
  const isTruncated =
    last !== undefined && (pairs.length >= range.limit || bytes >= range.bytesMax);
  return { checksum: digest.value(), next: isTruncated ? `${last[0]}\x00` : range.lt };
}
