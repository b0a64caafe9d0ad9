// A damaged history file, and what can still be read of it. History files are immutable, and hold
// finished transactions, sorted by the time at which their retention expires.

import {
  HISTORY_INDEXES,
  historyKeyOfExpiryKey,
  isKeyByExpiry,
  type KeyRange,
  keyByExpiry,
} from '../state/index.ts';
import { Pairs } from './block.ts';
import { HistoryDamage } from './errors.ts';
import type { FileEntry, FileStats } from './file-index.ts';
import type { HistoryFile } from './history-file.ts';
import type { Pair } from './records.ts';

export interface DamagedFile {
  readonly entry: FileEntry;
  readonly stats: FileStats;
  /** Undefined if the file is lost. A lost file may have contained any gid. */
  readonly file: HistoryFile | undefined;
  /** A message with the file's path and the cause of the damage. */
  readonly reason: string;
}

/** Placeholder statistics for a lost file whose manifest was written before 0.15. */
export const UNKNOWN_STATS: FileStats = {
  transactionCount: -1,
  firstExpiryMs: 0,
  lastExpiryMs: 2 ** 48 - 2,
};

/** The range of the expiry index that the file covered. */
export function expiryRangeOf({ firstExpiryMs, lastExpiryMs }: FileStats): KeyRange {
  return { gte: keyByExpiry(firstExpiryMs, ''), lt: keyByExpiry(lastExpiryMs + 1, '') };
}

/** Whether a lost file may have had keys in `range`. */
export function mayOverlap({ stats }: DamagedFile, range: KeyRange): boolean {
  const records = expiryRangeOf(stats);
  const otherIndexes = { gte: keyByExpiry(2 ** 48 - 1, ''), lt: HISTORY_INDEXES.lt };
  return [records, otherIndexes].some(({ gte, lt }) => gte < range.lt && range.gte < lt);
}

export type SalvagedBlock =
  | { readonly kind: 'records'; readonly records: readonly Pair[] }
  /** A range of the expiry index whose records cannot be read. */
  | { readonly kind: 'gap'; readonly range: KeyRange };

/**
 * Yields the unexpired records, block by block. Records have expired up to the time `watermarkMs`.
 * The other indexes are derived from the records, so damage in them leaves no gap.
 *
 * @throws any read error other than `HistoryDamage`.
 */
export async function* salvage(
  { file, stats }: DamagedFile,
  watermarkMs: () => number,
): AsyncGenerator<SalvagedBlock, void> {
  if (file === undefined) {
    if (stats.lastExpiryMs > watermarkMs()) yield { kind: 'gap', range: expiryRangeOf(stats) };
    return;
  }
  const { index } = file;
  for (let block = 0; block < index.blockCount; block += 1) {
    if (!isKeyByExpiry(index.lastKeyOf(block))) return;
    if (index.lastExpiryMsOf(block) <= watermarkMs()) continue;
    const pairs = await readPairs(file, block);
    if (pairs === undefined) yield { kind: 'gap', range: index.rangeOf(block) };
    else yield { kind: 'records', records: unexpiredOf(pairs, watermarkMs()) };
  }
}

async function readPairs(file: HistoryFile, block: number): Promise<Pairs | undefined> {
  try {
    const [stored] = (await file.read(block, block + 1)).blocks;
    return stored && new Pairs(stored);
  } catch (error) {
    if (error instanceof HistoryDamage) return undefined;
    throw error;
  }
}

function unexpiredOf(pairs: Pairs, watermarkMs: number): readonly Pair[] {
  return pairs.keys.flatMap((key, at): readonly Pair[] =>
    pairs.expiryMs(at) > watermarkMs ? [[historyKeyOfExpiryKey(key), pairs.value(at)]] : [],
  );
}
