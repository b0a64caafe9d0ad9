// Computes the horizon: how far the watermark may be raised. The watermark is the time up to which
// the history (docs/reference/glossary.md) has expired.
//
// No command can check millions of records, so the horizon is computed here, from the applied state
// alone. That is safe because the state records every forward jump of cluster time up to its own
// time, and what has expired by then is final (state/history.ts HR3). A jump postpones expiry
// (execution/time-jumps.ts).

import { type Now, retentionTimeMs, timeJumpsOf } from '../execution/index.ts';
import { decodeHistoryRecord, historyExpiryRange, watermarkOf } from '../state/index.ts';
import { isHistoryDamaged, type Store } from '../store/index.ts';

const PAGE = { limit: 512, bytesMax: 256 * 1024 };
/**
 * The most records examined for one raise of the watermark. It is exceeded only to finish the
 * records that expire in the same millisecond.
 */
const RECORDS_MAX = 50_000;
const BYTES_MAX = 64 * 1024 * 1024;

/**
 * `aheadOfWallMs` is how far cluster time is ahead of wall-clock time.
 *
 * @throws what reading the state throws.
 */
export async function historyHorizonMs(
  { apply, reader }: Store,
  aheadOfWallMs: number,
): Promise<number> {
  const now = { timeMs: apply.appliedTimeMs, aheadOfWallMs };
  const jumps = timeJumpsOf(apply);
  if (jumps.length === 0) return now.timeMs;
  let count = 0;
  let readBytes = 0;
  let lastMs = 0;
  for (let range = historyExpiryRange(now.timeMs); ; ) {
    const page = await unlessDamaged(reader.range({ ...range, ...PAGE }));
    if (page === undefined) return Math.max(lastMs - 1, safeHorizonMs(jumps, now));
    for (const [, bytes] of page) {
      const { endedMs, expiresMs } = decodeHistoryRecord(bytes);
      const isEnough = (count >= RECORDS_MAX || readBytes >= BYTES_MAX) && expiresMs > lastMs;
      if (isEnough || expiresMs > retentionTimeMs(jumps, endedMs, now)) return expiresMs - 1;
      count += 1;
      readBytes += bytes.length;
      lastMs = expiresMs;
    }
    const last = page.at(-1);
    if (last === undefined) return now.timeMs;
    range = { gte: `${last[0]}\x00`, lt: range.lt };
  }
}

/** The expiry of the first record, if it may be deleted. @throws what reading the state throws. */
export async function firstExpiredMs({ apply, reader }: Store, now: Now): Promise<number | null> {
  const jumps = timeJumpsOf(apply);
  const page = await unlessDamaged(reader.range({ ...historyExpiryRange(now.timeMs), limit: 1 }));
  if (page === undefined) {
    const untilMs = safeHorizonMs(jumps, now);
    // Capped at the applied time. A later time would make the retention task poll at its fastest
    // rate forever.
    return untilMs > (watermarkOf(apply) ?? 0) ? Math.min(untilMs, apply.appliedTimeMs) : null;
  }
  const [first] = page;
  if (first === undefined) return null;
  const { endedMs, expiresMs } = decodeHistoryRecord(first[1]);
  return expiresMs <= retentionTimeMs(jumps, endedMs, now) ? expiresMs : null;
}

/** A horizon that is safe for a record of any age, so retention can pass unreadable records. */
function safeHorizonMs(jumps: ReturnType<typeof timeJumpsOf>, now: Now): number {
  return now.timeMs - jumps.reduce((sum, { byMs }) => sum + byMs, 0);
}

function unlessDamaged<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error: unknown) => {
    if (isHistoryDamaged(error)) return undefined;
    throw error;
  });
}
