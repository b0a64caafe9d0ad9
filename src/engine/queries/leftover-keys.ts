// Finds the index keys and chunks that a transaction has left in the store, when its main records
// may be missing. No index maps a gid to these keys, so all are scanned in pages. That is slow, but
// only operators request it.

import {
  gidBytes,
  gidBytesInKey,
  type Key,
  leftoverKeyRanges,
  type StateReader,
} from '../state/index.ts';

const PAGE = { limit: 2_000, bytesMax: 1024 * 1024 };
/** More keys than the largest transaction has. */
const KEYS_MAX = 50_000;

export async function findLeftoverKeys(reader: StateReader, gid: string): Promise<readonly Key[]> {
  const encodedGid = gidBytes(gid);
  const found: Key[] = [];
  for (const { gte, lt } of leftoverKeyRanges()) {
    for (let from = gte; found.length < KEYS_MAX; ) {
      const page = await reader.range({ gte: from, lt, ...PAGE });
      const last = page.at(-1);
      if (last === undefined) break;
      for (const [key] of page)
        if (key.endsWith(encodedGid) && gidBytesInKey(key) === encodedGid) found.push(key);
      from = `${last[0]}\x00`;
    }
  }
  return found;
}
