// The expiry time up to which retention and the archive may delete the finished transactions of the
// live state. It is earlier than now while they are extended (extended-retention.ts), or if cluster
// time (docs/reference/glossary.md) has jumped forward, because retention counts only time that has
// really elapsed (execution/time-jumps.ts). Jumps are taken from the first transaction to expire,
// and the deleting command checks each one again.

import { type Now, retentionTimeMs, timeJumpsOf } from '../execution/index.ts';
import {
  endedMsOfState,
  expiryOfKey,
  expiryRange,
  gidOfExpiryKey,
  type Key,
  stateKey,
} from '../state/index.ts';
import type { Store } from '../store/index.ts';
import { deletableAtMs, type Extension, NO_EXTENSION } from './extended-retention.ts';

/** The most transactions whose extension is examined at a time. */
const EXAMINED_MAX = 500;

/** @throws what reading the state throws. */
export async function expiryHorizonMs(
  store: Store,
  now: Now,
  extension: Extension = NO_EXTENSION,
): Promise<number> {
  const jumps = timeJumpsOf(store.apply);
  const isExtended = extension.keepMs > 0;
  if (jumps.length === 0 && !isExtended) return now.timeMs;
  const limit = isExtended ? EXAMINED_MAX : 1;
  const expired = await store.reader.range({ ...expiryRange(now.timeMs), limit });
  let horizonMs = now.timeMs;
  for (const [at, [key]] of expired.entries()) {
    const endedMs = await endedMsOf(store, key);
    if (endedMs === undefined) continue;
    const timeMs = retentionTimeMs(jumps, endedMs, now);
    if (at === 0) horizonMs = timeMs;
    const expiresMs = expiryOfKey(key);
    if (isExtended && deletableAtMs({ endedMs, expiresMs }, extension) > timeMs)
      return Math.min(horizonMs, expiresMs - 1);
  }
  const last = expired[EXAMINED_MAX - 1];
  return last === undefined ? horizonMs : Math.min(horizonMs, expiryOfKey(last[0]));
}

async function endedMsOf({ reader }: Store, expiryKey: Key): Promise<number | undefined> {
  const gte = stateKey(gidOfExpiryKey(expiryKey));
  // Uses a range read, because a point read would throw if the transaction's records are missing.
  const [state] = await reader.range({ gte, lt: `${gte}\x00`, limit: 1 });
  return state && endedMsOfState(state[1]);
}
