// What the cluster knows about a gid that has no transaction.

import type { Absence } from '../operations/index.ts';
import {
  gidOfStateKey,
  RESTORE_GAPS_KEY,
  RESTORE_POINT_KEY,
  type RestoreGap,
  restoreGapsOf,
  type StateReader,
  stateKey,
} from '../state/index.ts';
import { readListed } from '../store/index.ts';
import {
  ATTEMPT_TOKEN_CHARS,
  attemptPrefixOf,
  isFinal,
  isStartRefused,
  preparedStartOf,
  type Transaction,
} from '../transaction/index.ts';

/** Bounds the search among the gids that begin like an attempt of the start. */
const SCANNED = { limit: 200, bytesMax: 1 << 20 };

/** How long a gap is reported: as long as barriers keep their rows by default. */
const GAP_MS = 90 * 86_400_000;

export async function readAbsence(
  reader: StateReader,
  gid: string,
  nowMs: number,
): Promise<Absence> {
  const [starts, gaps] = await Promise.all([readStarts(reader, gid), readGaps(reader)]);
  const restoreGaps = gaps.map(([fromMs, toMs]) => ({
    beganAgoMs: nowMs - fromMs,
    endedAgoMs: nowMs - (toMs ?? nowMs),
  }));
  return { starts, restoreGaps: restoreGaps.filter(({ endedAgoMs }) => endedAgoMs < GAP_MS) };
}

async function readStarts(reader: StateReader, gid: string): Promise<readonly Transaction[]> {
  const prefix = attemptPrefixOf(gid);
  const gte = stateKey(prefix);
  const pairs = await reader.range({ gte, lt: `${gte}\x7f`, ...SCANNED });
  const gids = pairs
    .map(([key]) => gidOfStateKey(key) ?? '')
    .filter((one) => one.length === prefix.length + ATTEMPT_TOKEN_CHARS);
  const attempts = await Promise.all(gids.map((one) => readListed(reader, one)));
  return attempts
    .filter((one) => one !== undefined)
    .filter(({ definition }) => preparedStartOf(definition)?.gid === gid)
    .filter((one) => !isFinal(one.state.status) && !isStartRefused(one));
}

async function readGaps(reader: StateReader): Promise<readonly RestoreGap[]> {
  const restorePoint = await reader.get(RESTORE_POINT_KEY);
  if (restorePoint === undefined) return [];
  const records = new Map([
    [RESTORE_POINT_KEY, restorePoint],
    [RESTORE_GAPS_KEY, await reader.get(RESTORE_GAPS_KEY)],
  ]);
  return restoreGapsOf(records);
}
