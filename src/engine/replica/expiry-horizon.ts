// Up to which key of the expiry index retention and the archive may delete transactions. The
// deleting command checks each one again (execution/time-jumps.ts).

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
  // As a range, which does not mind a transaction that lacks its records.
  const [state] = await reader.range({ gte, lt: `${gte}\x00`, limit: 1 });
  return state === undefined ? now.timeMs : retentionTimeMs(jumps, endedMsOfState(state[1]), now);
}
