// The index of a history file (docs/reference/glossary.md). It is the file's last block, and stays in memory
// in its stored form: about four bytes for each transaction.
//
//   index = format u8 · transactions u32 · first expiry u48 · last expiry u48 · blocks u32 ·
//           a row for each block · their last keys · the Bloom filter
//   row   = end in the file u32 · checksum u32 · last expiry u48 · end of its last key u32 ·
//           length of the hint u8 · hint: the start of its first key, 9 bytes

import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { Key, KeyRange } from '../state/index.ts';
import { HistoryDamage } from './errors.ts';

const FORMAT = 1;
const HEADER_BYTES = 21;
/** The hint is long enough to include the time in a key of the listing index. */
const HINT_BYTES = 9;
const ROW_BYTES = 19 + HINT_BYTES;

export interface BlockStats {
  readonly bytes: number;
  readonly checksum: number;
  readonly lastExpiryMs: number;
  /** A lower bound of the block's keys. */
  readonly lowerBound: Key;
  readonly lastKey: Key;
}

export interface FileStats {
  readonly transactionCount: number;
  readonly firstExpiryMs: number;
  readonly lastExpiryMs: number;
}

/** A file's entry in the store's manifest, which identifies it uniquely. */
export interface FileEntry {
  readonly number: number;
  readonly bytes: number;
  readonly indexOffset: number;
  readonly indexChecksum: number;
}

export function encodeIndex(
  stats: FileStats,
  blocks: readonly BlockStats[],
  bloom: Uint8Array,
): Uint8Array {
  const table = Buffer.alloc(HEADER_BYTES + ROW_BYTES * blocks.length);
  table.writeUInt8(FORMAT, 0);
  table.writeUInt32BE(stats.transactionCount, 1);
  table.writeUIntBE(stats.firstExpiryMs, 5, 6);
  table.writeUIntBE(stats.lastExpiryMs, 11, 6);
  table.writeUInt32BE(blocks.length, 17);
  let end = 0;
  let keyEnd = table.length;
  for (const [number, block] of blocks.entries()) {
    const at = rowAt(number);
    end += block.bytes;
    keyEnd += block.lastKey.length;
    table.writeUInt32BE(end, at);
    table.writeUInt32BE(block.checksum, at + 4);
    table.writeUIntBE(block.lastExpiryMs, at + 8, 6);
    table.writeUInt32BE(keyEnd, at + 14);
    table[at + 18] = table.write(block.lowerBound, at + 19, HINT_BYTES, 'latin1');
  }
  const keys = Buffer.from(blocks.map(({ lastKey }) => lastKey).join(''), 'latin1');
  return Buffer.concat([table, keys, bloom]);
}

export class FileIndex implements FileStats {
  readonly transactionCount: number;
  readonly firstExpiryMs: number;
  readonly lastExpiryMs: number;
  readonly blockCount: number;
  readonly bloom: Uint8Array;
  readonly #bytes: Buffer;

  /** `content` must come from a verified block. @throws {HistoryDamage} */
  constructor(content: Buffer) {
    if (content[0] !== FORMAT) throw new HistoryDamage(`the format ${content[0]} is unknown`);
    this.#bytes = content;
    this.transactionCount = content.readUInt32BE(1);
    this.firstExpiryMs = content.readUIntBE(5, 6);
    this.lastExpiryMs = content.readUIntBE(11, 6);
    this.blockCount = content.readUInt32BE(17);
    this.bloom = content.subarray(this.#keyAt(this.blockCount));
  }

  get bytes(): number {
    return this.#bytes.length;
  }

  /** A hash that identifies the whole file, because the index has the checksums of all blocks. */
  hash(): string {
    return createHash('sha256').update(this.#bytes).digest('hex');
  }

  /** The file offset of a block. For `blockCount`, it is the offset of the index itself. */
  offsetOf(block: number): number {
    return block === 0 ? 0 : this.#bytes.readUInt32BE(rowAt(block - 1));
  }

  checksumOf(block: number): number {
    return this.#bytes.readUInt32BE(rowAt(block) + 4);
  }

  lastExpiryMsOf(block: number): number {
    return this.#bytes.readUIntBE(rowAt(block) + 8, 6);
  }

  lastKeyOf(block: number): Key {
    return this.#bytes.toString('latin1', this.#keyAt(block), this.#keyAt(block + 1));
  }

  /**
   * A lower bound of the block's keys, so that a merge can delay reading it until they may be next.
   */
  lowerBoundOf(block: number): Key {
    const at = rowAt(block) + 19;
    const hint = this.#bytes.toString('latin1', at, at + this.#bytes.readUInt8(at - 1));
    if (block === 0) return hint;
    const before = this.lastKeyOf(block - 1);
    return before.startsWith(hint) ? before : hint;
  }

  /** A key range that covers the block's keys, and none of its neighbours' keys. */
  rangeOf(block: number): KeyRange {
    const lowerBound = this.lowerBoundOf(block);
    const overlapsPrevious = block > 0 && lowerBound <= this.lastKeyOf(block - 1);
    const gte = overlapsPrevious ? `${this.lastKeyOf(block - 1)}\x00` : lowerBound;
    return { gte, lt: `${this.lastKeyOf(block)}\x00` };
  }

  statsOf(block: number): BlockStats {
    return {
      bytes: this.bytesOf(block),
      checksum: this.checksumOf(block),
      lastExpiryMs: this.lastExpiryMsOf(block),
      lowerBound: this.lowerBoundOf(block),
      lastKey: this.lastKeyOf(block),
    };
  }

  /** The first block that has a key at or after `key`, or `blockCount`. */
  seek(key: Key): number {
    let low = 0;
    for (let high = this.blockCount; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.lastKeyOf(middle) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  bytesOf(block: number): number {
    return this.offsetOf(block + 1) - this.offsetOf(block);
  }

  /**
   * The exclusive end of a batch of consecutive blocks that starts at `from` and has about `bytes`
   * bytes. A block that is larger than `bytes` is a batch of its own.
   */
  chunkEnd(from: number, bytes: number): number {
    const offsetMax = this.offsetOf(from) + bytes;
    let end = from + 1;
    while (end < this.blockCount && this.offsetOf(end) < offsetMax && this.bytesOf(end) <= bytes)
      end += 1;
    return end;
  }

  #keyAt(block: number): number {
    return block === 0 ? rowAt(this.blockCount) : this.#bytes.readUInt32BE(rowAt(block - 1) + 14);
  }
}

function rowAt(block: number): number {
  return HEADER_BYTES + ROW_BYTES * block;
}
