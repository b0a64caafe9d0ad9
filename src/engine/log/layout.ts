// Byte and sector layout shared by all formats of the write-ahead log.
//
// A disk writes a 512-byte sector atomically. A segment file is zero-filled and never reused, so a
// torn write leaves whole sectors of zeros. That distinguishes a torn batch of entries from a
// corrupt one (src/engine/DESIGN.md §Storage, "When a node starts").

import { Buffer } from 'node:buffer';

export const SECTOR_BYTES = 512;
/**
 * In format 2, entries carry state changes instead of commands. Format 1 (Assent 0.1 and 0.2) needs
 * a migration (engine/legacy).
 */
export const FORMAT_VERSION = 2;

/** Pads a batch's last sector. It is not zero, so the padding never looks like a torn write. */
export const PAD_BYTE = 0x5a;

const TWO_TO_32 = 0x1_0000_0000;

export function alignUp(bytes: number, to: number): number {
  return Math.ceil(bytes / to) * to;
}

/** Writes a non-negative safe integer into eight bytes, big-endian. */
export function writeUint(bytes: Buffer, value: number, offset: number): void {
  const high = Math.floor(value / TWO_TO_32);
  bytes.writeUInt32BE(high, offset);
  bytes.writeUInt32BE(value - high * TWO_TO_32, offset + 4);
}

export function readUint(bytes: Buffer, offset: number): number {
  return bytes.readUInt32BE(offset) * TWO_TO_32 + bytes.readUInt32BE(offset + 4);
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function nonZeroBytes(bytes: Uint8Array, from: number, to: number, enough: number): number {
  let found = 0;
  for (let at = from; at < to && found < enough; at += 1) if (bytes[at] !== 0) found += 1;
  return found;
}

/**
 * Whether a sector has at most one non-zero byte. It counts as empty, because one bit flip can turn
 * an all-zero sector into such a one, or back. A sector with a header is never near zero.
 */
export function isNearZeroSector(bytes: Uint8Array, offset: number): boolean {
  return nonZeroBytes(bytes, offset, Math.min(offset + SECTOR_BYTES, bytes.length), 2) < 2;
}

/** The batch header records this count. If more sectors are empty when read, the write was torn. */
export function countNearZeroSectors(bytes: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES)
    if (isNearZeroSector(bytes, at)) count += 1;
  return count;
}

export function countZeroSectors(bytes: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
    if (nonZeroBytes(bytes, at, Math.min(at + SECTOR_BYTES, bytes.length), 1) === 0) count += 1;
  }
  return count;
}

const SEGMENT_NAME = /^segment-(\d{12})\.log$/;

export function segmentName(sequence: number): string {
  return `segment-${String(sequence).padStart(12, '0')}.log`;
}

/** The sequence number in a segment's name; undefined for other files. */
export function segmentSequence(name: string): number | undefined {
  const digits = SEGMENT_NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export const DAMAGED_SUFFIX = '.damaged';
export const IDENTITY_NAME = 'identity';
/** The file with two copies of the Raft term and vote (slots.ts). */
export const SLOTS_NAME = 'slots';
/** A file of reserved space, which is freed when the disk is full (space.ts). */
export const BALLAST_NAME = 'ballast';
/** A marker file that exists while the directory is being formatted. */
export const FORMATTING_NAME = 'formatting';
