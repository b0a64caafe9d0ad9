// Merges small history files into large ones, so that a lookup checks few filters. Files follow
// each other in time, so most blocks are copied as they are. Only the gids are really merged.

import { HISTORY_INDEXES, isKeyByGid } from '../state/index.ts';
import type { HistoryConfig } from './config.ts';
import type { FileFacts } from './file-index.ts';
import type { FileWriter } from './file-writer.ts';
import type { HistoryFile } from './history-file.ts';
import { type Cursor, Cursors } from './scan.ts';

export interface Mergeable {
  readonly entry: { readonly number: number; readonly bytes: number };
  readonly index: FileFacts;
}

/** A group of files has stopped growing when this many times `mergeCount` others were written. */
const IDLE_MERGES = 8;
const INPUTS_MAX = 32;

/** How far apart the expiries in one file may be. It stays on disk until the last has passed. */
export function spanMs(firstExpiryMs: number, nowMs: number, config: HistoryConfig): number {
  return Math.max(config.fileSpanMs, (firstExpiryMs - nowMs) / 16);
}

/** The files to merge next, or none. Each merge at least triples the file that a gid is in. */
export function chooseMerge<File extends Mergeable>(
  files: readonly File[],
  nowMs: number,
  config: HistoryConfig,
): readonly File[] {
  const idleBelow = idleNumbersEnd(files, config);
  for (const group of groupsOf(files, nowMs, config)) {
    const isIdle = group.every(({ entry }) => entry.number < idleBelow);
    const chosen = isIdle ? fitting(group, config) : ofOneSize(group, config);
    if (chosen.length > 1) return chosen;
  }
  return [];
}

/** Those that will hardly be merged again. */
export function settledFiles<File extends Mergeable>(
  files: readonly File[],
  config: HistoryConfig,
): readonly File[] {
  const idleBelow = idleNumbersEnd(files, config);
  return files.filter((file) => shareOf(file, config) >= 0.5 || file.entry.number < idleBelow);
}

function idleNumbersEnd(files: readonly Mergeable[], { mergeCount }: HistoryConfig): number {
  const newest = files.reduce((max, { entry }) => Math.max(max, entry.number), 0);
  return newest - IDLE_MERGES * mergeCount;
}

/** The files that can still grow, in groups that expire at about the same time. */
function groupsOf<File extends Mergeable>(
  files: readonly File[],
  nowMs: number,
  config: HistoryConfig,
): readonly (readonly File[])[] {
  const small = files
    .filter((file) => shareOf(file, config) < 0.5)
    .sort(
      (a, b) => a.index.firstExpiryMs - b.index.firstExpiryMs || a.entry.number - b.entry.number,
    );
  const groups: File[][] = [];
  let endMs = Number.NEGATIVE_INFINITY;
  for (const file of small) {
    const { firstExpiryMs, lastExpiryMs } = file.index;
    if (lastExpiryMs > endMs) {
      groups.push([]);
      endMs = firstExpiryMs + spanMs(firstExpiryMs, nowMs, config);
    }
    groups.at(-1)?.push(file);
  }
  return groups;
}

/** Neighbours in time, of which none is much larger than the others. */
function ofOneSize<File extends Mergeable>(
  group: readonly File[],
  config: HistoryConfig,
): readonly File[] {
  for (let from = 0; from < group.length; from += 1) {
    const run = fitting(group.slice(from, from + INPUTS_MAX), config);
    const shares = run.map((file) => shareOf(file, config));
    const total = shares.reduce((sum, share) => sum + share, 0);
    const isLast = total >= 0.5 && from + run.length < group.length;
    const largest = Math.max(...shares);
    const isEven = run.length >= config.mergeCount && largest * evenness(config) <= total;
    if (isLast || isEven) return run;
  }
  return [];
}

function evenness({ mergeCount }: HistoryConfig): number {
  return Math.max(Math.min(3, mergeCount - 1), mergeCount / 2);
}

/** As many of the first as fit into one file. */
function fitting<File extends Mergeable>(
  files: readonly File[],
  config: HistoryConfig,
): readonly File[] {
  let total = 0;
  return files.slice(0, INPUTS_MAX).filter((file) => {
    total += shareOf(file, config);
    return total <= 1;
  });
}

/** Of the largest file. */
function shareOf({ entry, index }: Mergeable, config: HistoryConfig): number {
  return Math.max(
    index.transactionCount / config.fileTransactionsMax,
    entry.bytes / config.fileBytesMax,
  );
}

export interface Merge {
  readonly inputs: readonly HistoryFile[];
  /** It must be durable: what has expired by it is left out. */
  readonly watermarkMs: number;
  /** Awaited after each write. Throws to abandon the merge. */
  readonly pause: () => Promise<void>;
}

/** @throws {HistoryDamage}, and what writing throws */
export async function mergeInto(
  writer: FileWriter,
  { inputs, watermarkMs, pause }: Merge,
  config: HistoryConfig,
): Promise<void> {
  const cursors = new Cursors(inputs, {
    ...HISTORY_INDEXES,
    watermarkMs,
    runBytes: config.runBytes,
  });
  for (let cursor = cursors.first(); cursor !== undefined; cursor = cursors.first()) {
    const { head = '', stored } = cursor;
    if (stored === undefined) await cursor.fetch();
    else if (cursor.isDecoded) writer.add(head, cursor.take());
    else if (canCopy(cursor, stored.length, cursors.secondHead, config)) {
      writer.copy(stored, cursor.file.index.factsOf(cursor.block));
      cursor.skipBlock();
    } else cursor.decode(stored);
    if (!writer.isFull) continue;
    await writer.drain();
    await pause();
  }
}

/** Tiny blocks are joined, so that they compress. */
function canCopy(
  { file, block }: Cursor,
  bytes: number,
  secondHead: string | undefined,
  { blockBytes }: HistoryConfig,
): boolean {
  const lastKey = file.index.lastKeyOf(block);
  if (isKeyByGid(lastKey) || bytes < blockBytes / 16) return false;
  return secondHead === undefined || lastKey < secondHead;
}
