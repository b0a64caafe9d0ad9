// A history file (docs/reference/glossary.md) is a sequence of checksummed blocks: blocks of sorted key-value
// pairs, and then the file's index.
//
//   block = length of the payload u32 · kind u8 · payload · CRC-32 of all that u32
//   pair  = length of the key u16 · length of the value u32 · key · value

import { Buffer } from 'node:buffer';
import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Files } from '../log/index.ts';
import { expiryOfValue, type Key } from '../state/index.ts';
import { HistoryDamage } from './errors.ts';

const KINDS = ['pairs', 'deflatedPairs', 'index'] as const;
export type BlockKind = (typeof KINDS)[number];

const HEAD_BYTES = 5;
const CRC_BYTES = 4;
const PAIR_HEAD_BYTES = 6;
/**
 * The fastest level: records are so alike that higher ones gain a few percent, in twice the time.
 */
const DEFLATE = { level: 1, memLevel: 6 };
/** `maxOutputLength` is larger than any valid block, even one with the largest record. */
const INFLATE = { chunkSize: 48 * 1024, maxOutputLength: 1024 ** 3 };

export function encodeBlock(kind: BlockKind, content: Uint8Array): Buffer {
  return blockOf(kind, kind === 'deflatedPairs' ? deflateRawSync(content, DEFLATE) : content);
}

function blockOf(kind: BlockKind, payload: Uint8Array): Buffer {
  const block = Buffer.allocUnsafe(HEAD_BYTES + payload.length + CRC_BYTES);
  block.writeUInt32BE(payload.length, 0);
  block[4] = KINDS.indexOf(kind);
  block.set(payload, HEAD_BYTES);
  block.writeUInt32BE(crc32(block.subarray(0, -CRC_BYTES)), block.length - CRC_BYTES);
  return block;
}

/**
 * Compression to more than this fraction is not worth the CPU time. Random bytes in base64 shrink
 * to three quarters.
 */
const DEFLATE_RATIO_MAX = 0.7;
const SKIPPED_BLOCKS_MAX = 32;
/** A smaller block hardly shrinks, whatever it holds, so it does not trigger the backoff. */
const SAMPLE_BYTES_MIN = 4096;

/** Deflates blocks of records. While they hardly shrink, it skips that with exponential backoff. */
export class RecordBlockEncoder {
  readonly #files: Pick<Files, 'deflate'>;
  #backoffCount = 0;
  #skipCount = 0;

  /** Without `deflate`, it compresses on the caller's thread. */
  constructor(files: Pick<Files, 'deflate'> = {}) {
    this.#files = files;
  }

  /** Never rejects. The caller may reuse `content` at once. */
  encode(content: Uint8Array): Buffer | Promise<Buffer> {
    if (this.#skipCount > 0) {
      this.#skipCount -= 1;
      return encodeBlock('pairs', content);
    }
    if (this.#files.deflate === undefined)
      return this.#sampled(encodeBlock('deflatedPairs', content), content);
    const copy = Buffer.from(content);
    return this.#files.deflate(copy, DEFLATE).then(
      (payload) => this.#sampled(blockOf('deflatedPairs', payload), copy),
      () => encodeBlock('pairs', copy),
    );
  }

  #sampled(block: Buffer, content: Uint8Array): Buffer {
    const compressesPoorly =
      content.length >= SAMPLE_BYTES_MIN && block.length > DEFLATE_RATIO_MAX * content.length;
    this.#skipCount = compressesPoorly ? this.#backoffCount : 0;
    this.#backoffCount = compressesPoorly
      ? Math.min(SKIPPED_BLOCKS_MAX, 2 * this.#backoffCount + 1)
      : 0;
    return block;
  }
}

export function checksumOfBlock(block: Buffer): number {
  return block.readUInt32BE(block.length - CRC_BYTES);
}

export const BLOCK_OVERHEAD_BYTES = HEAD_BYTES + CRC_BYTES;

/** The size that the block at the start of `bytes` claims to have. */
export function sizeOfBlock(bytes: Buffer): number {
  return BLOCK_OVERHEAD_BYTES + (bytes.length < HEAD_BYTES ? 0 : bytes.readUInt32BE(0));
}

/** Splits whole blocks, and verifies each. @throws {HistoryDamage} */
export function splitBlocks(blocks: Uint8Array): readonly Buffer[] {
  const bytes = Buffer.from(blocks.buffer, blocks.byteOffset, blocks.length);
  const found: Buffer[] = [];
  for (let at = 0; at < bytes.length; ) {
    const end = at + sizeOfBlock(bytes.subarray(at));
    if (end > bytes.length) throw new HistoryDamage('a block is cut off');
    const block = bytes.subarray(at, end);
    if (checksumOfBlock(block) !== crc32(block.subarray(0, -CRC_BYTES)))
      throw new HistoryDamage('a block does not match its checksum');
    found.push(block);
    at = end;
  }
  return found;
}

export function kindOfBlock(block: Buffer): BlockKind {
  const kind = KINDS[block[4] ?? -1];
  if (kind === undefined) throw new HistoryDamage(`a block has the unknown kind ${block[4]}`);
  return kind;
}

/** The decompressed content of a verified block. */
export function contentOfBlock(block: Buffer): Buffer {
  const payload = block.subarray(HEAD_BYTES, -CRC_BYTES);
  return kindOfBlock(block) === 'deflatedPairs' ? inflateRawSync(payload, INFLATE) : payload;
}

/**
 * Visits each key as `text.slice(from, to)`. Several times as fast as `Pairs`, which allocates a
 * string per key.
 */
export function visitKeys(
  block: Buffer,
  visit: (text: string, from: number, to: number) => void,
): void {
  const content = contentOfBlock(block);
  const text = content.toString('latin1');
  for (let at = 0; at < content.length; ) {
    const keyAt = at + PAIR_HEAD_BYTES;
    const valueAt = keyAt + content.readUInt16BE(at);
    visit(text, keyAt, valueAt);
    at = valueAt + content.readUInt32BE(at + 2);
  }
}

/** The decoded pairs of a block, in the order of their keys. */
export class Pairs {
  readonly keys: Key[] = [];
  readonly #content: Buffer;
  /** Where each value begins and ends. */
  readonly #bounds: number[] = [];

  constructor(block: Buffer) {
    const content = contentOfBlock(block);
    this.#content = content;
    for (let at = 0; at < content.length; ) {
      const keyAt = at + PAIR_HEAD_BYTES;
      const valueAt = keyAt + content.readUInt16BE(at);
      at = valueAt + content.readUInt32BE(at + 2);
      this.keys.push(content.toString('latin1', keyAt, valueAt));
      this.#bounds.push(valueAt, at);
    }
  }

  /** The approximate size in memory. */
  get bytes(): number {
    return this.#content.length + 96 * this.keys.length;
  }

  value(position: number): Uint8Array {
    return this.#content.subarray(this.#bounds[2 * position], this.#bounds[2 * position + 1]);
  }

  expiryMs(position: number): number {
    return expiryOfValue(this.#content, this.#bounds[2 * position]);
  }

  /** The position of the first key that is not below `key`. */
  seek(key: Key): number {
    let low = 0;
    for (let high = this.keys.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if ((this.keys[middle] ?? '') < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  get(key: Key): Uint8Array | undefined {
    const position = this.seek(key);
    return this.keys[position] === key ? this.value(position) : undefined;
  }
}

/** Builds the content of one block after another in one buffer. */
export class PairsBuilder {
  #buffer = Buffer.allocUnsafe(1024);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Adds the key with the first `length` bytes of `value`. */
  add(key: Key, value: Uint8Array, length: number): void {
    const keyAt = this.#length + PAIR_HEAD_BYTES;
    const valueAt = keyAt + key.length;
    if (valueAt + length > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], 2 * (valueAt + length));
    const buffer = this.#buffer;
    buffer.writeUInt16BE(key.length, this.#length);
    buffer.writeUInt32BE(length, this.#length + 2);
    buffer.write(key, keyAt, 'latin1');
    if (length === value.length) buffer.set(value, valueAt);
    else for (let at = 0; at < length; at += 1) buffer[valueAt + at] = value[at] ?? 0;
    this.#length = valueAt + length;
  }

  /** Returns a view that is valid until the next `add`. */
  take(): Uint8Array {
    const content = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    return content;
  }
}
