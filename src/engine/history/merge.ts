// Merges small history files (docs/reference/glossary.md) into large ones, so that a lookup checks few Bloom
// filters. Files follow each other in time, so most blocks are copied as they are. Only the indexes
// by gid and by search term interleave, and are merged key by key.

import { HISTORY_INDEXES, isKeyByGid } from '../state/index.ts';
import type { HistoryConfig } from './config.ts';
import type { FileWriter } from './file-writer.ts';
import type { HistoryFile } from './history-file.ts';
import { type Cursor, CursorQueue } from './scan.ts';
import { type ErasedRecords, VacuumFilter } from './vacuum-filter.ts';

export interface Merge {
  readonly inputs: readonly HistoryFile[];
  /** Records that have expired by this time are dropped, so the value must be durable already. */
  readonly watermarkMs: number;
  /** Drops these records, and leaves no byte of an expired one. */
  readonly erased?: ErasedRecords | undefined;
  /** Awaited after each write. Throws to abandon the merge. */
  readonly pause: () => Promise<void>;
}

export function transactionCountOf(files: readonly HistoryFile[]): number {
  return files.reduce((sum, { index }) => sum + index.transactionCount, 0);
}

/** @throws {HistoryDamage}, and what writing throws */
export async function mergeInto(
  writer: FileWriter,
  { inputs, watermarkMs, erased, pause }: Merge,
  config: HistoryConfig,
): Promise<void> {
  const filter = erased && new VacuumFilter(erased, watermarkMs);
  const cursors = new CursorQueue(inputs, {
    ...HISTORY_INDEXES,
    watermarkMs,
    ioChunkBytes: config.ioChunkBytes,
  });
  for (let cursor = cursors.first(); cursor !== undefined; cursor = cursors.first()) {
    const { head = '', stored } = cursor;
    if (stored === undefined) await cursor.fetch();
    else if (cursor.isDecoded) {
      const value = cursor.take();
      // Skips duplicates: the repair of a damaged file can put a record into a second file.
      if (head !== writer.lastKey && filter?.drops(head, value) !== true) writer.add(head, value);
    } else if (
      head !== writer.lastKey &&
      filter?.isClean(cursor.file.index, cursor.block) !== false &&
      canCopy(cursor, stored.length, cursors.secondHead, config)
    ) {
      writer.copy(stored, cursor.file.index.statsOf(cursor.block));
      cursor.skipBlock();
    } else cursor.decode(stored);
    if (!writer.isFull) continue;
    await writer.drain();
    await pause();
  }
}

/**
 * Whether the block can be copied undecoded: it must end before `secondHead`, the lowest next key
 * of the other files. Tiny blocks are not copied but joined, so that they compress.
 */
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
