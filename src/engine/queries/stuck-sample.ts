// Counts the stuck transactions for the last day's statistics (day-statistics.ts). It runs even if
// nobody views them, so it must be cheap: unlike unfinished-counter.ts it tracks no changes, and
// unlike backlog.ts it does not read all unfinished transactions.
//
// Invariants
//   SQ1. A sample reads only the transactions in the stuck index, those whose next action is due,
//        and a few that are due next. So the number of sleeping workflows does not affect its cost.
//   SQ2. A sample's reads are bounded. If it reaches a bound, the count is marked as incomplete.

import { TimeSlice } from '../../base/time-slice.ts';
import { blockerOf } from '../descriptions/index.ts';
import {
  dueOfKey,
  dueRange,
  isHistoryKey,
  type Key,
  stuckOfKey,
  stuckRange,
} from '../state/index.ts';
import { readListed } from '../store/index.ts';
import type { BacklogSource } from './backlog.ts';

export interface StuckSample {
  readonly count: number;
  readonly isComplete: boolean;
}

const BOUNDS = {
  keysMax: 200_000,
  /**
   * How many entries of the stuck index are verified, because it can list a workflow that is no
   * longer stuck. The rest are counted unverified.
   */
  checkedMax: 1_000,
  dueMax: 20_000,
  /**
   * How many transactions that are due soon are also read. A first call that waits for a paused,
   * down or limited service is stuck too, but has no failed attempt, and is due only after a retry
   * interval.
   */
  soonMax: 200,
};
const SOON_MS = 3_600_000;
const KEYS_PER_PAGE = 1_000;
/** Small, because reads that complete together are decoded without yielding. */
const READ_CONCURRENCY = 4;
const PACE = { workMs: 4, pauseMs: 16 };

export async function sampleStuck(source: BacklogSource, bounds = BOUNDS): Promise<StuckSample> {
  const timeSlice = new TimeSlice(source.clock, PACE);
  const nowMs = Math.floor(source.queryContext().nowMs);
  const stuckIndexGids = new Set<string>();
  /** Returns false if `max` has truncated the result. */
  const collect = async (
    gids: Set<string>,
    range: { readonly gte: Key; readonly lt: Key },
    gidOf: (key: Key) => { readonly gid: string },
    max: number,
  ): Promise<boolean> => {
    for (let { gte } = range, keyCount = 0; keyCount < bounds.keysMax; keyCount += KEYS_PER_PAGE) {
      const pairs = await source.reader().range({ gte, lt: range.lt, limit: KEYS_PER_PAGE });
      for (const { gid } of pairs.map(([key]) => gidOf(key))) {
        if (stuckIndexGids.has(gid)) continue;
        if (gids.size >= max) return false;
        gids.add(gid);
      }
      const last = pairs[KEYS_PER_PAGE - 1];
      if (last === undefined) return true;
      gte = `${last[0]}\x00`;
      await timeSlice.yieldIfOver();
    }
    return false;
  };
  const dueGids = new Set<string>();
  const hasAllIndexed = await collect(stuckIndexGids, stuckRange(), stuckOfKey, bounds.keysMax);
  const hasAllDue = await collect(dueGids, dueRange(0, nowMs), dueOfKey, bounds.dueMax);
  await collect(dueGids, dueRange(nowMs, nowMs + SOON_MS), dueOfKey, dueGids.size + bounds.soonMax);
  const checked = [...stuckIndexGids].slice(0, bounds.checkedMax);
  const found = await countStuck([...checked, ...dueGids], source, timeSlice);
  return {
    count: found + stuckIndexGids.size - checked.length,
    isComplete: hasAllIndexed && hasAllDue,
  };
}

async function countStuck(
  gids: readonly string[],
  source: BacklogSource,
  timeSlice: TimeSlice,
): Promise<number> {
  // What has finished since it was listed is not stuck, and costly to read from a history file.
  const live = {
    get: (key: Key) => (isHistoryKey(key) ? Promise.resolve(undefined) : source.reader().get(key)),
  };
  let count = 0;
  for (let at = 0; at < gids.length; at += READ_CONCURRENCY) {
    const slice = gids.slice(at, at + READ_CONCURRENCY);
    const read = await Promise.all(slice.map((gid) => readListed(live, gid)));
    const { nowMs, isThrottled } = source.queryContext();
    for (const one of read) {
      if (one && blockerOf(one, nowMs, isThrottled)) count += 1;
      await timeSlice.yieldIfOver();
    }
  }
  return count;
}
