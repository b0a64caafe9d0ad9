// Deletes expired tombstones (state/tombstones.ts), and records how far their sweep has got.

import type { AdminOutcome } from '../commands/index.ts';
import { type AdminContext, type Now, retentionTimeMs, timeJumpsOf } from '../execution/index.ts';
import {
  afterExpiry,
  countErasures,
  decodeTombstone,
  expiryOfValue,
  gidOfBytes,
  isTombstoneKey,
  type Key,
  type MutableState,
  markerIn,
  markerKey,
  type ReadableState,
  rememberedIn,
  TOMBSTONE_SWEEP,
  tombstoneIn,
  watermarkOf,
} from '../state/index.ts';
import { successorGidOf } from '../transaction/index.ts';
import { adminCommand } from './command.ts';

/**
 * A `reusable` tombstone blocks only steps with idempotency keys. A cluster that has seen no such
 * step keeps it for at most this long, instead of for years.
 */
const RETENTION_WITHOUT_KEYS_MS = 30 * 86_400_000;
/** The end time of a tombstone is rounded down by less than this. */
const PRECISION_MS = 1_000;

/** Returns the test of whether an encoded tombstone has expired. Only elapsed time counts. */
export function tombstoneExpiry(
  state: ReadableState,
  now: Now,
  settingMs: number,
): (bytes: Uint8Array) => boolean {
  const jumps = timeJumpsOf(state);
  const hasSeenKeys = TOMBSTONE_SWEEP.get(state, 'sweep')?.hasSeenKeys === true;
  const reusableMs = hasSeenKeys ? settingMs : Math.min(settingMs, RETENTION_WITHOUT_KEYS_MS);
  return (bytes) => {
    const { ending, endedMs, retentionMs: ownMs, isErased } = decodeTombstone(bytes);
    const defaultMs = ending === 'reusable' ? reusableMs : settingMs;
    const retentionMs = isErased ? Math.max(ownMs ?? 0, settingMs) : (ownMs ?? defaultMs);
    return [endedMs, endedMs + PRECISION_MS].every(
      (atMs) => atMs + retentionMs <= retentionTimeMs(jumps, atMs, now),
    );
  };
}

/**
 * Deletes the gid's erasure marker, if it has one. False if it must stay, because the erased record
 * has not expired yet.
 */
function releaseMarker(state: MutableState, encodedGid: string): boolean {
  const marker = markerIn(state, encodedGid);
  if (marker === undefined) return true;
  if (expiryOfValue(marker) > (watermarkOf(state) ?? Number.POSITIVE_INFINITY)) return false;
  state.delete(markerKey(encodedGid));
  countErasures(state, 0);
  return true;
}

/** A restarted gid is remembered while its successor runs or is remembered itself (restart.ts). */
function leadsToSuccessor(
  context: AdminContext,
  gid: string,
  hasExpired: (bytes: Uint8Array) => boolean,
): boolean {
  const { state, table } = context;
  if (rememberedIn(tombstoneIn(state, gid))?.isRestarted !== true) return false;
  const successor = successorGidOf(gid);
  if (table.readState(successor) !== undefined) return true;
  const bytes = tombstoneIn(state, successor);
  if (bytes === undefined) return false;
  const isGone = hasExpired(bytes) && hasExpired(afterExpiry(bytes) ?? bytes);
  return !isGone || leadsToSuccessor(context, successor, hasExpired);
}

interface SweepBatch {
  /** They are checked again, because a gid may have been reused since the leader read them. */
  readonly expired: readonly Key[];
  /** The last key that was examined. Undefined: the sweep is complete. */
  readonly after: Key | undefined;
  /** The setting `retention.gidMs`. */
  readonly settingMs: number;
}

export const sweepTombstones = adminCommand({
  name: 'sweepTombstones',
  needs: 'cluster:admin',
  run(context: AdminContext, { expired, after, settingMs }: SweepBatch): AdminOutcome<null> {
    const { state, timeMs } = context;
    const hasExpired = tombstoneExpiry(state, context, settingMs);
    for (const key of expired.filter(isTombstoneKey)) {
      const bytes = state.get(key);
      if (bytes === undefined || !hasExpired(bytes)) continue;
      if (leadsToSuccessor(context, gidOfBytes(key.slice(1)), hasExpired)) continue;
      if (!releaseMarker(state, key.slice(1))) continue;
      const rest = afterExpiry(bytes);
      if (rest === undefined || hasExpired(rest)) state.delete(key);
      else state.put(key, rest);
    }
    const sweep = TOMBSTONE_SWEEP.get(state, 'sweep');
    if (sweep !== undefined) {
      const endedMs = after === undefined ? timeMs : sweep.endedMs;
      TOMBSTONE_SWEEP.put(state, 'sweep', { ...sweep, endedMs, after });
    }
    return { kind: 'done', result: null };
  },
});
