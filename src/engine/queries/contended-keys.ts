// Lists the concurrency keys that have waiters or are kept.

import {
  CONTENDED_RANGE,
  contendedLockOf,
  type NamedLock,
  type StateReader,
} from '../state/index.ts';

/** Bounds a list, and what the metrics read. */
const CONTENDED_KEYS_MAX = 10_000;

export interface ContendedKeys {
  /** Those that have been held longest come first. */
  readonly locks: readonly NamedLock[];
  readonly isComplete: boolean;
}

export async function contendedKeys(reader: Pick<StateReader, 'range'>): Promise<ContendedKeys> {
  const entries = await reader.range({ ...CONTENDED_RANGE, limit: CONTENDED_KEYS_MAX });
  const locks = entries.map(contendedLockOf).sort((a, b) => a.sinceMs - b.sinceMs);
  return { locks, isComplete: locks.length < CONTENDED_KEYS_MAX };
}
