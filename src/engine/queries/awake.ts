// Finds the transactions that can be stuck or overdue, without reading those that only sleep.

import {
  dueOfKey,
  dueRange,
  type Key,
  type StateReader,
  stuckOfKey,
  stuckRange,
} from '../state/index.ts';
import { UNTIL_RETRIED_MS } from '../transaction/index.ts';

/** A step at a paused target has no failed attempt, but is due within this (durable/pauses.ts). */
const SOON_MS = 5 * 60_000 + 10_000;
const KEYS_MAX = 20_000;

/** Those that have failed calls, are due soon, or await an operator. Undefined: too many. */
export async function awakeGids(
  reader: StateReader,
  nowMs: number,
): Promise<readonly string[] | undefined> {
  const indexes: readonly (readonly [{ gte: Key; lt: Key }, (key: Key) => { gid: string }])[] = [
    [stuckRange(), stuckOfKey],
    [dueRange(0, Math.floor(nowMs) + SOON_MS), dueOfKey],
    [dueRange(UNTIL_RETRIED_MS, UNTIL_RETRIED_MS + 1), dueOfKey],
  ];
  const gids = new Set<string>();
  for (const [range, parse] of indexes) {
    const pairs = await reader.range({ ...range, limit: KEYS_MAX });
    if (pairs.length >= KEYS_MAX) return undefined;
    for (const [key] of pairs) gids.add(parse(key).gid);
  }
  return [...gids];
}
