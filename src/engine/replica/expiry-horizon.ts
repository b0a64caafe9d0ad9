// The expiry time up to which retention and the archive may delete finished transactions. It is
// earlier than now if cluster time (docs/reference/glossary.md) has jumped forward, because retention counts
// only time that has really elapsed (execution/time-jumps.ts). The horizon is computed for the
// first transaction to expire, and the deleting command checks each one again.

import { type Now, retentionTimeMs, timeJumpsOf } from '../execution/index.ts';
import { endedMsOfState, expiryRange, gidOfExpiryKey, stateKey } from '../state/index.ts';
import type { Store } from '../store/index.ts';

/** @throws what reading the state throws. */
export async function expiryHorizonMs({ apply, reader }: Store, now: Now): Promise<number> {
  const jumps = timeJumpsOf(apply);
  if (jumps.length === 0) return now.timeMs;
  const [first] = await reader.range({ ...expiryRange(now.timeMs), limit: 1 });
  if (first === undefined) return now.timeMs;
  const gte = stateKey(gidOfExpiryKey(first[0]));
  // Uses a range read, because a point read would throw if the transaction's records are missing.
  const [state] = await reader.range({ gte, lt: `${gte}\x00`, limit: 1 });
  return state === undefined ? now.timeMs : retentionTimeMs(jumps, endedMsOfState(state[1]), now);
}
