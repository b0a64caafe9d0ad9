// Recomputes the corrupt index of a history file (docs/reference/glossary.md) from its blocks. The result is
// used only if it has the checksum that the manifest records, so blocks of another file are never
// trusted.

import { Buffer } from 'node:buffer';
import { KeyHash } from '../../base/key-hash.ts';
import type { FileHandle } from '../log/index.ts';
import { isKeyByGid, type Key } from '../state/index.ts';
import {
  BLOCK_OVERHEAD_BYTES,
  checksumOfBlock,
  contentOfBlock,
  encodeBlock,
  kindOfBlock,
  Pairs,
  sizeOfBlock,
  splitBlocks,
} from './block.ts';
import { addToBloom } from './bloom.ts';
import { HistoryDamage } from './errors.ts';
import { type BlockStats, encodeIndex, type FileEntry, FileIndex } from './file-index.ts';

/** @throws {HistoryDamage} if a block is corrupt too. I/O errors propagate. */
export async function rebuildIndex(handle: FileHandle, entry: FileEntry): Promise<FileIndex> {
  const blocks: BlockStats[] = [];
  const gidKeys: Key[] = [];
  const stats = { transactionCount: 0, firstExpiryMs: 2 ** 48 - 1, lastExpiryMs: 0 };
  for (let offset = 0; offset < entry.indexOffset; ) {
    const block = await readBlock(handle, offset, entry.indexOffset);
    const pairs = new Pairs(block);
    let lastExpiryMs = 0;
    for (const [at, key] of pairs.keys.entries()) {
      const expiryMs = pairs.expiryMs(at);
      lastExpiryMs = Math.max(lastExpiryMs, expiryMs);
      if (!isKeyByGid(key)) continue;
      stats.transactionCount = gidKeys.push(key);
      stats.firstExpiryMs = Math.min(stats.firstExpiryMs, expiryMs);
      stats.lastExpiryMs = Math.max(stats.lastExpiryMs, expiryMs);
    }
    blocks.push({
      bytes: block.length,
      checksum: checksumOfBlock(block),
      lastExpiryMs,
      lowerBound: pairs.keys[0] ?? '',
      lastKey: pairs.keys.at(-1) ?? '',
    });
    offset += block.length;
  }
  // The Bloom filter takes the rest of the index.
  const tableBytes = encodeIndex(stats, blocks, new Uint8Array(0)).length;
  const bloomBytes = entry.bytes - entry.indexOffset - BLOCK_OVERHEAD_BYTES - tableBytes;
  const bloom = new Uint8Array(Math.max(0, bloomBytes));
  const hash = new KeyHash();
  for (const key of gidKeys) {
    hash.take(key, 1);
    addToBloom(bloom, hash);
  }
  const index = encodeBlock('index', encodeIndex(stats, blocks, bloom));
  if (checksumOfBlock(index) !== entry.indexChecksum)
    throw new HistoryDamage('its blocks are not the ones that were written');
  return new FileIndex(contentOfBlock(index));
}

async function readBlock(handle: FileHandle, offset: number, end: number): Promise<Buffer> {
  const size = sizeOfBlock(Buffer.from(await handle.readAt(offset, BLOCK_OVERHEAD_BYTES)));
  const [block] = offset + size > end ? [] : splitBlocks(await handle.readAt(offset, size));
  if (block === undefined || kindOfBlock(block) === 'index')
    throw new HistoryDamage('it is cut off, or was overwritten');
  return block;
}
