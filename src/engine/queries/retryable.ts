// Finds the transactions for dtm's `resetCronTime`. It leaves out those that a retry cannot move,
// or a client that repeats the request until none remains would never stop.

import type { TimeSlice } from '../../base/time-slice.ts';
import { isHeld } from '../execution/index.ts';
import { isHeldBack, isParkedCall } from '../patterns/index.ts';
import {
  dueOfKey,
  dueRange,
  IDLE_DUE_MS,
  type KeyRange,
  OPERATOR_DUE_MS,
  type StateReader,
} from '../state/index.ts';
import { readListed } from '../store/index.ts';
import type { Transaction } from '../transaction/index.ts';

const END_OF_TIME_MS = 2 ** 48 - 1;
const PAGE_SIZE = 250;
/** In each range of the index. */
const SKIPPED_MAX = 20_000;

export async function retryableAfter(
  reader: () => StateReader,
  timeSlice: TimeSlice,
  dueMs: number,
  countMax: number,
): Promise<readonly string[]> {
  // The gap between these ranges skips the transactions that wait, without a deadline, for a
  // concurrency key or a signal.
  const ranges = [
    [dueMs + 1, IDLE_DUE_MS],
    [Math.max(dueMs + 1, OPERATOR_DUE_MS), END_OF_TIME_MS],
  ] as const;
  const found = new Set<string>();
  for (const [fromMs, untilMs] of ranges.filter(([from, until]) => from < until)) {
    let skippedCount = 0;
    for await (const gid of gidsIn(reader, dueRange(fromMs, untilMs))) {
      if (found.size === countMax || skippedCount === SKIPPED_MAX) break;
      await timeSlice.yieldIfOver();
      const stored = await readListed(reader(), gid);
      if (stored === undefined || isLeftOut(stored)) skippedCount += 1;
      else found.add(gid);
    }
  }
  return [...found];
}

/** A service would execute a parked call at every request (execution/receipts.ts). */
function isLeftOut(stored: Transaction): boolean {
  return isHeldBack(stored) || isHeld(stored) || stored.state.branches.some(isParkedCall);
}

async function* gidsIn(reader: () => StateReader, range: KeyRange): AsyncGenerator<string, void> {
  for (let { gte } = range; ; ) {
    const page = await reader().range({ gte, lt: range.lt, limit: PAGE_SIZE });
    yield* page.map(([key]) => dueOfKey(key).gid);
    const last = page[PAGE_SIZE - 1];
    if (last === undefined) return;
    gte = `${last[0]}\x00`;
  }
}
