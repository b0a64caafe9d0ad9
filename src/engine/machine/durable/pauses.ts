// An operator's pause of a target also holds the steps that programs run. Such a step gets a retry
// time without an attempt, so its run suspends, and the check is repeated when it resumes.

import { leaseHolder } from '../../patterns/index.ts';
import type { ReadableState } from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { pauseOf, TARGETS, targetAsOf } from '../admin/targets.ts';
import { pathOfRow, targetOfRow } from '../obstacles.ts';

/** A share of the wait so far, so that a long pause costs few callbacks. */
const RECHECK_SHARE = 0.25;
const RECHECK_MS_MIN = 2_000;
const RECHECK_MS_MAX = 5 * 60_000;
/** It may be due by the time of the response. */
const DUE_SOON_MS = 1_000;

export function withPausesApplied(
  state: ReadableState,
  transaction: Transaction,
  timeMs: number,
): Transaction {
  const { definition, state: own } = transaction;
  if (own.status !== 'prepared' || leaseHolder(transaction) === undefined) return transaction;
  let { branches } = own;
  for (const [row, progress] of own.branches.entries()) {
    const isDue =
      progress.status === 'prepared' && (progress.retryAtMs ?? 0) <= timeMs + DUE_SOON_MS;
    if (!isDue || definition.branches[row]?.op !== 'action') continue;
    const record = TARGETS.get(state, targetOfRow(transaction, row));
    const pause = record && pauseOf(targetAsOf(record, timeMs), pathOfRow(transaction, row));
    if (pause === undefined) continue;
    const heldMs = timeMs - Math.max(pause.sinceMs, progress.createTimeMs);
    const waitMs = Math.min(RECHECK_MS_MAX, Math.max(RECHECK_MS_MIN, heldMs * RECHECK_SHARE));
    const retryAtMs = Math.min(timeMs + Math.round(waitMs), pause.untilMs ?? Number.MAX_VALUE);
    branches = branches.with(row, { ...progress, retryAtMs });
  }
  return branches === own.branches ? transaction : { definition, state: { ...own, branches } };
}
