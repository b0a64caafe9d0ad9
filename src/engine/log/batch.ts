// The format of a write-ahead log batch: the unit of one write and one fsync (group commit). It
// fills whole sectors: header, records (each padded to 8 bytes), padding. Integers are big-endian.
//   header  crc u32 · magic u32 · format u16 · zero u16 · sector u32 · segment u64 · sectors u32 ·
//           records u32 · bytes of records u32 · near-zero sectors u32 · previous chain u32 ·
//           end of chain u32 · lowest index touched u64 · zero u64
//   record  crc u32 · previous crc u32 · payload bytes u32 · kind u8 · format u8 · flags u8 ·
//           zero u8 · index u64 · term u64 · time u64 · payload
//
// Invariants
//   LB1. Every byte of a batch is covered by a checksum. The header's is seeded with the data
//        directory's identity, so that no payload can look like a header. Each record has its own.
//        The padding is covered by "end of chain": its CRC, seeded with that of the last record.
//   LB2. Checksums form a chain: each record contains that of the record before it, and a batch
//        continues from the previous batch's end of chain. So it is valid at only one position.
//   LB3. The header records the batch's length, and how many of its sectors were written near zero
//        (at most one nonzero byte). If more are empty when read, one was lost in a crash.
//   LB4. A batch ends with padding, which is not zero. So a write that was torn within its last
//        sector is detected.

import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { assertThat, type LogIndex } from '../../raft/index.ts';
import { LogError } from './errors.ts';
import {
  alignUp,
  asBuffer,
  countNearZeroSectors,
  FORMAT_VERSION,
  PAD_BYTE,
  readUint,
  SECTOR_BYTES,
  writeUint,
} from './layout.ts';
import {
  type LogRecord,
  lowestIndexTouched,
  type RecordFields,
  recordFields,
  recordOf,
} from './records.ts';

const MAGIC = 0x41534254;
const HEADER_BYTES = 64;
const RECORD_FORMAT = 1;
export const RECORD_HEADER_BYTES = 40;
const RECORD_ALIGNMENT = 8;
const ARENA_BYTES_MIN = 4 * 1024;

/** A batch's position, which the checksum of its header also covers. */
export interface BatchPosition {
  readonly segment: number;
  readonly offset: number;
}

export interface BatchHeader {
  /** The size of the whole batch, with its header and padding. */
  readonly paddedBytes: number;
  readonly recordCount: number;
  readonly recordsBytes: number;
  readonly nearZeroSectors: number;
  /** The chained checksum at the end of the previous batch, and at the end of this one (LB2). */
  readonly previousChain: number;
  readonly endChain: number;
  /** The lowest log index that the batch writes or truncates, or 0. */
  readonly lowestTouchedIndex: LogIndex;
}

export interface PlacedRecord {
  readonly record: LogRecord;
  /** Offset of the record header in the segment file. */
  readonly offset: number;
}

export interface EncodedBatch {
  /** A view of the encoder's reusable buffer, valid until the next `encode`. */
  readonly bytes: Uint8Array;
  readonly endChain: number;
  readonly placed: readonly PlacedRecord[];
}

export interface BatchLayout {
  readonly fields: readonly RecordFields[];
  readonly recordsBytes: number;
  readonly paddedBytes: number;
}

/** Computes the size of a batch, so that its segment can be chosen before encoding. */
export function sizeBatch(records: readonly LogRecord[]): BatchLayout {
  const fields = records.map(recordFields);
  let recordsBytes = 0;
  for (const { payload } of fields) {
    recordsBytes += RECORD_HEADER_BYTES + alignUp(payload.length, RECORD_ALIGNMENT);
  }
  // Always with some padding (LB4).
  const paddedBytes = alignUp(HEADER_BYTES + recordsBytes + RECORD_ALIGNMENT, SECTOR_BYTES);
  return { fields, recordsBytes, paddedBytes };
}

export class BatchEncoder {
  readonly #seed: number;
  readonly #arenaBytesMax: number;
  #arena = Buffer.alloc(ARENA_BYTES_MIN);

  constructor(seed: number, arenaBytesMax: number) {
    this.#seed = seed;
    this.#arenaBytesMax = arenaBytesMax;
  }

  encode(
    records: readonly LogRecord[],
    layout: BatchLayout,
    batchPosition: BatchPosition,
    previousChain: number,
  ): EncodedBatch {
    assertThat(
      batchPosition.offset > 0 && batchPosition.offset % SECTOR_BYTES === 0,
      'a batch starts at a sector after the segment header',
    );
    const bytes = this.#buffer(layout.paddedBytes);
    const placed: PlacedRecord[] = [];
    let at = HEADER_BYTES;
    let chain = previousChain;
    for (const [position, fields] of layout.fields.entries()) {
      const record = records[position];
      if (record !== undefined) placed.push({ record, offset: batchPosition.offset + at });
      const end = writeRecord(bytes, at, fields, chain);
      chain = bytes.readUInt32BE(at);
      at = end;
    }
    // `parseRecords` checks this too, and would report a mismatch as corruption.
    assertThat(
      at === HEADER_BYTES + layout.recordsBytes && layout.fields.length === records.length,
      'a batch has the records that its header announces',
    );
    assertThat(at < bytes.length, 'a batch ends with padding (LB4)');
    bytes.fill(PAD_BYTE, at);
    const endChain = crc32(bytes.subarray(at), chain);
    this.#writeHeader(bytes, batchPosition, {
      paddedBytes: layout.paddedBytes,
      recordCount: records.length,
      recordsBytes: layout.recordsBytes,
      // The header's sector is never near zero, so it is skipped, although the header is not in it
      // yet.
      nearZeroSectors: countNearZeroSectors(bytes.subarray(SECTOR_BYTES)),
      previousChain,
      endChain,
      lowestTouchedIndex: lowestIndexTouched(records),
    });
    return { bytes, endChain, placed };
  }

  #writeHeader(bytes: Buffer, batchPosition: BatchPosition, header: BatchHeader): void {
    bytes.fill(0, 0, HEADER_BYTES);
    bytes.writeUInt32BE(MAGIC, 4);
    bytes.writeUInt16BE(FORMAT_VERSION, 8);
    bytes.writeUInt32BE(batchPosition.offset / SECTOR_BYTES, 12);
    writeUint(bytes, batchPosition.segment, 16);
    bytes.writeUInt32BE(header.paddedBytes / SECTOR_BYTES, 24);
    bytes.writeUInt32BE(header.recordCount, 28);
    bytes.writeUInt32BE(header.recordsBytes, 32);
    bytes.writeUInt32BE(header.nearZeroSectors, 36);
    bytes.writeUInt32BE(header.previousChain, 40);
    bytes.writeUInt32BE(header.endChain, 44);
    writeUint(bytes, header.lowestTouchedIndex, 48);
    bytes.writeUInt32BE(crc32(bytes.subarray(4, HEADER_BYTES), this.#seed), 0);
  }

  #buffer(size: number): Buffer {
    if (size > this.#arenaBytesMax) return Buffer.alloc(size);
    if (size > this.#arena.length) {
      let grown = this.#arena.length;
      while (grown < size) grown *= 2;
      this.#arena = Buffer.alloc(grown);
    }
    return this.#arena.subarray(0, size);
  }
}

/** Writes one record at `at`; returns where the next one begins. */
function writeRecord(bytes: Buffer, at: number, fields: RecordFields, chain: number): number {
  const { payload } = fields;
  const payloadAt = at + RECORD_HEADER_BYTES;
  const end = payloadAt + alignUp(payload.length, RECORD_ALIGNMENT);
  bytes.writeUInt32BE(chain, at + 4);
  bytes.writeUInt32BE(payload.length, at + 8);
  bytes[at + 12] = fields.kindCode;
  bytes[at + 13] = RECORD_FORMAT;
  bytes[at + 14] = fields.flags;
  bytes[at + 15] = 0;
  writeUint(bytes, fields.index, at + 16);
  writeUint(bytes, fields.term, at + 24);
  writeUint(bytes, fields.timeMs, at + 32);
  bytes.set(payload, payloadAt);
  bytes.fill(PAD_BYTE, payloadAt + payload.length, end);
  bytes.writeUInt32BE(crc32(bytes.subarray(at + 4, end)), at);
  return end;
}

/** Returns undefined unless the header is valid at this position. @throws {UNKNOWN_FORMAT} */
export function parseBatchHeader(
  bytes: Uint8Array,
  batchPosition: BatchPosition,
  seed: number,
): BatchHeader | undefined {
  const buffer = asBuffer(bytes);
  if (buffer.length < HEADER_BYTES || buffer.readUInt32BE(4) !== MAGIC) return undefined;
  if (crc32(buffer.subarray(4, HEADER_BYTES), seed) !== buffer.readUInt32BE(0)) return undefined;
  const format = buffer.readUInt16BE(8);
  if (format !== FORMAT_VERSION) throw new LogError('UNKNOWN_FORMAT', `batch of format ${format}`);
  if (buffer.readUInt32BE(12) * SECTOR_BYTES !== batchPosition.offset) return undefined;
  if (readUint(buffer, 16) !== batchPosition.segment) return undefined;
  return {
    paddedBytes: buffer.readUInt32BE(24) * SECTOR_BYTES,
    recordCount: buffer.readUInt32BE(28),
    recordsBytes: buffer.readUInt32BE(32),
    nearZeroSectors: buffer.readUInt32BE(36),
    previousChain: buffer.readUInt32BE(40),
    endChain: buffer.readUInt32BE(44),
    lowestTouchedIndex: readUint(buffer, 48),
  };
}

/**
 * Whether the write was torn within its last sector (LB4). A batch that an older version wrote may
 * have no padding.
 */
export function endsEarly(extent: Uint8Array, { recordsBytes, paddedBytes }: BatchHeader): boolean {
  if (HEADER_BYTES + recordsBytes === paddedBytes) return false;
  // Each padding byte has four bits set, so no single bit flip turns it into zero.
  return extent[paddedBytes - 1] === 0;
}

/** Whether the write was torn within the header: only zeros follow, not a record or padding. */
export function endsInHeader(sector: Uint8Array): boolean {
  return sector.subarray(HEADER_BYTES).every((byte) => byte === 0);
}

interface CheckedRecord {
  readonly record: LogRecord;
  readonly crc: number;
  readonly previousCrc: number;
  readonly end: number;
}

/** Verifies the checksum. Undefined if corrupt or truncated. @throws {UNKNOWN_FORMAT} */
export function parseRecord(bytes: Uint8Array, at: number): CheckedRecord | undefined {
  const buffer = asBuffer(bytes);
  const payloadAt = at + RECORD_HEADER_BYTES;
  if (payloadAt > buffer.length) return undefined;
  const payloadBytes = buffer.readUInt32BE(at + 8);
  const end = payloadAt + alignUp(payloadBytes, RECORD_ALIGNMENT);
  if (end > buffer.length) return undefined;
  const crc = buffer.readUInt32BE(at);
  if (crc32(buffer.subarray(at + 4, end)) !== crc) return undefined;
  const format = buffer.readUInt8(at + 13);
  if (format !== RECORD_FORMAT) throw new LogError('UNKNOWN_FORMAT', `record of format ${format}`);
  const record = recordOf({
    kindCode: buffer.readUInt8(at + 12),
    flags: buffer.readUInt8(at + 14),
    index: readUint(buffer, at + 16),
    term: readUint(buffer, at + 24),
    timeMs: readUint(buffer, at + 32),
    payload: buffer.subarray(payloadAt, payloadAt + payloadBytes),
  });
  return { record, crc, previousCrc: buffer.readUInt32BE(at + 4), end };
}

/** All records of a whole batch; undefined unless every checksum and the chain hold. */
export function parseRecords(
  bytes: Uint8Array,
  header: BatchHeader,
  offset: number,
): readonly PlacedRecord[] | undefined {
  if (bytes.length < header.paddedBytes) return undefined;
  const placed: PlacedRecord[] = [];
  let at = HEADER_BYTES;
  let chain = header.previousChain;
  for (let count = 0; count < header.recordCount; count += 1) {
    const parsed = parseRecord(bytes.subarray(0, header.paddedBytes), at);
    if (parsed?.previousCrc !== chain) return undefined;
    placed.push({ record: parsed.record, offset: offset + at });
    chain = parsed.crc;
    at = parsed.end;
  }
  if (at !== HEADER_BYTES + header.recordsBytes) return undefined;
  const endChain = crc32(bytes.subarray(at, header.paddedBytes), chain);
  return endChain === header.endChain ? placed : undefined;
}
