// Counts the records in a copy of the replicated state, because checksums do not detect missing
// keys. Outside the history (docs/reference/glossary.md), each transaction has one definition, one state, one
// key in the listing index, and one in the due-time or expiry index (state/keyspace.ts). So these
// counts must agree. All parts (the chunks in which a large transaction is stored) must exist too.

import {
  activeRange,
  createTimeOfListingKey,
  decodeRestorePoint,
  definitionRange,
  expiryRange,
  gidOfStateKey,
  type Key,
  type KeyRange,
  partCountOfState,
  RESTORE_POINT_KEY,
  type RestorePoint,
  recordKeysOf,
} from '../state/index.ts';
import type { StateImage } from '../store/index.ts';
import { HistoryCounter } from './history-counter.ts';

export interface RecordCounts {
  readonly keyCount: number;
  readonly transactionCount: number;
  readonly unfinishedCount: number;
  /** Transactions created in the state's last minute: an estimate of the arrival rate. */
  readonly lastMinuteCount: number;
  /** The restore point, if the cluster was itself restored. */
  readonly origin: RestorePoint | undefined;
  readonly problems: readonly string[];
}

const MINUTE_MS = 60_000;
const DEFINITIONS = definitionRange();
const UNFINISHED = activeRange();
const FINISHED = expiryRange(Number.POSITIVE_INFINITY);

export function isWithin(key: Key, { gte, lt }: KeyRange): boolean {
  return key >= gte && key < lt;
}

export async function countRecords(image: StateImage): Promise<RecordCounts> {
  const count = {
    keys: 0,
    definitions: 0,
    states: 0,
    listed: 0,
    unfinished: 0,
    finished: 0,
    recent: 0,
    parts: 0,
    partsNamed: 0,
  };
  let restorePoint: RestorePoint | undefined;
  const history = new HistoryCounter(image.meta.timeMs - MINUTE_MS);
  for await (const [key, value] of image.pairs()) {
    count.keys += 1;
    history.add(key, value);
    const createTimeMs = createTimeOfListingKey(key);
    if (createTimeMs !== undefined) {
      count.listed += 1;
      if (createTimeMs > image.meta.timeMs - MINUTE_MS) count.recent += 1;
    } else if (isWithin(key, DEFINITIONS)) count.definitions += 1;
    else if (gidOfStateKey(key) !== undefined) {
      count.states += 1;
      count.partsNamed += partCountOfState(value);
    } else if (recordKeysOf(key) !== undefined) count.parts += 1;
    else if (isWithin(key, UNFINISHED)) count.unfinished += 1;
    else if (isWithin(key, FINISHED)) count.finished += 1;
    else if (key === RESTORE_POINT_KEY) restorePoint = decodeRestorePoint(value);
  }
  const { definitions, states, listed } = count;
  const dueOrExpiryCount = count.unfinished + count.finished;
  const countsMatch = [states, listed, dueOrExpiryCount].every((other) => other === definitions);
  const problem = `Records are missing: ${definitions} transactions have a definition, ${states} a state, ${listed} a place in the listing, and ${dueOrExpiryCount} a due time or an expiry.`;
  const problems = [...(countsMatch ? [] : [problem]), ...history.problems];
  if (count.parts !== count.partsNamed) {
    problems.push(
      `Large transactions name ${count.partsNamed} parts, and there are ${count.parts}.`,
    );
  }
  return {
    keyCount: count.keys,
    transactionCount: definitions + history.transactionCount,
    unfinishedCount: count.unfinished,
    lastMinuteCount: count.recent + history.recentCount,
    origin: restorePoint,
    problems,
  };
}
