// The header of a write-ahead log segment. It repeats all that is needed to start reading the log
// there, so that older segments can be deleted and corrupt ones invalidated.
//
// crc u32 over the rest of the header · magic u32 · format u16 · zero u16 · sectors u32 · segment
// u64 · body bytes u32 · zero u32 · body (JSON; snapshot metadata is binary, in base64) · padding
//
// Invariants: before a segment's first batch of records is written, its header is on disk, and the
// `slots` file (slots.ts) names the segment. So there is nothing after a torn header. Checksums are
// chained: that of the first batch continues that of the header.

import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import {
  decodeSnapshotMeta,
  encodeSnapshotMeta,
  type HardState,
  type RecoveringInfo,
  type SnapshotMeta,
} from '../../raft/index.ts';
import { LogError } from './errors.ts';
import type { Identity } from './identity.ts';
import {
  alignUp,
  asBuffer,
  FORMAT_VERSION,
  PAD_BYTE,
  readUint,
  SECTOR_BYTES,
  writeUint,
} from './layout.ts';
import {
  decodeInstalled,
  encodeInstalled,
  type FlushMark,
  type InstalledSnapshot,
} from './records.ts';

/**
 * The segment that this one continues, and from which offset. Data after that offset is
 * invalidated.
 */
export interface PreviousSegment {
  readonly sequence: number;
  readonly endOffset: number;
  /** The chained checksum at `endOffset`. */
  readonly chain: number;
}

export interface SegmentHeader {
  readonly sequence: number;
  readonly hardState: HardState;
  /** Last index, term and time before this segment, and the configuration in effect there. */
  readonly base: SnapshotMeta;
  /** The number of the current state directory, `state-<generation>`. */
  readonly generation: number;
  /** How far the state is flushed to disk. */
  readonly flushMark: FlushMark | undefined;
  readonly installed: InstalledSnapshot | undefined;
  /** Set while the node recovers from corruption that may have lost entries. */
  readonly recovering: RecoveringInfo | undefined;
  readonly previous: PreviousSegment | undefined;
}

const MAGIC = 0x41534547;
const PREAMBLE_BYTES = 32;
export const SEGMENT_HEADER_BYTES_MAX = 64 * 1024;

interface StoredMark {
  readonly appliedIndex: number;
  /** The stored name of `flushSeq`. */
  readonly ledger: number;
  readonly digest: string;
}

interface Body {
  readonly clusterId: string;
  readonly nodeId: number;
  /** The random id that the data directory got when it was formatted. */
  readonly birthId: string;
  readonly term: number;
  readonly vote: number | null;
  readonly base: string;
  readonly generation: number;
  readonly flushMark: StoredMark | null;
  readonly installed: string | null;
  readonly recovering: RecoveringInfo | null;
  readonly previous: PreviousSegment | null;
}

function base64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64');
}

function storedMarkOf({ appliedIndex, flushSeq, digest }: FlushMark): StoredMark {
  return { appliedIndex, ledger: flushSeq, digest: digest.toString() };
}

function flushMarkOf({ appliedIndex, ledger, digest }: StoredMark): FlushMark {
  return { appliedIndex, flushSeq: ledger, digest: BigInt(digest) };
}

function bodyOf(header: SegmentHeader, identity: Identity): Body {
  const { flushMark, installed } = header;
  return {
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    birthId: identity.birthId,
    term: header.hardState.term,
    vote: header.hardState.vote ?? null,
    base: base64(encodeSnapshotMeta(header.base)),
    generation: header.generation,
    flushMark: flushMark === undefined ? null : storedMarkOf(flushMark),
    installed: installed === undefined ? null : base64(encodeInstalled(installed)),
    recovering: header.recovering ?? null,
    previous: header.previous ?? null,
  };
}

export function encodeSegmentHeader(header: SegmentHeader, identity: Identity): Uint8Array {
  const body = Buffer.from(JSON.stringify(bodyOf(header, identity)), 'utf8');
  const bytes = Buffer.alloc(alignUp(PREAMBLE_BYTES + body.length, SECTOR_BYTES), PAD_BYTE);
  if (bytes.length > SEGMENT_HEADER_BYTES_MAX) {
    throw new LogError('LOG_INVARIANT', `segment header of ${bytes.length} bytes`);
  }
  bytes.fill(0, 0, PREAMBLE_BYTES);
  bytes.writeUInt32BE(MAGIC, 4);
  bytes.writeUInt16BE(FORMAT_VERSION, 8);
  bytes.writeUInt32BE(bytes.length / SECTOR_BYTES, 12);
  writeUint(bytes, header.sequence, 16);
  bytes.writeUInt32BE(body.length, 24);
  body.copy(bytes, PREAMBLE_BYTES);
  bytes.writeUInt32BE(crc32(bytes.subarray(4)), 0);
  return bytes;
}

export interface ParsedSegmentHeader {
  readonly header: SegmentHeader;
  /** The header's size on disk, with its padding. */
  readonly paddedBytes: number;
  /** The header's checksum, which the first batch continues. */
  readonly chain: number;
}

/** Returns undefined unless the header is intact. @throws {UNKNOWN_FORMAT, IDENTITY_MISMATCH} */
export function parseSegmentHeader(
  bytes: Uint8Array,
  sequence: number,
  identity: Identity,
): ParsedSegmentHeader | undefined {
  const buffer = asBuffer(bytes);
  if (buffer.length < PREAMBLE_BYTES || buffer.readUInt32BE(4) !== MAGIC) return undefined;
  const paddedBytes = buffer.readUInt32BE(12) * SECTOR_BYTES;
  if (paddedBytes < PREAMBLE_BYTES || paddedBytes > buffer.length) return undefined;
  const checksum = buffer.readUInt32BE(0);
  if (crc32(buffer.subarray(4, paddedBytes)) !== checksum) return undefined;
  const format = buffer.readUInt16BE(8);
  if (format !== FORMAT_VERSION) {
    throw new LogError('UNKNOWN_FORMAT', `segment ${sequence} of format ${format}`);
  }
  const end = PREAMBLE_BYTES + buffer.readUInt32BE(24);
  const body = JSON.parse(buffer.toString('utf8', PREAMBLE_BYTES, end)) as Body;
  const { clusterId, nodeId, birthId } = body;
  const ours = clusterId === identity.clusterId && nodeId === identity.nodeId;
  if (!ours || birthId !== identity.birthId) {
    throw new LogError(
      'IDENTITY_MISMATCH',
      `segment ${sequence} belongs to node ${nodeId} (${birthId}) of cluster ${clusterId}`,
    );
  }
  if (readUint(buffer, 16) !== sequence) return undefined;
  return { header: headerOf(body, sequence), paddedBytes, chain: checksum };
}

function headerOf(body: Body, sequence: number): SegmentHeader {
  const { flushMark, installed } = body;
  return {
    sequence,
    hardState: { term: body.term, vote: body.vote ?? undefined },
    base: decodeSnapshotMeta(Buffer.from(body.base, 'base64')),
    generation: body.generation,
    flushMark: flushMark === null ? undefined : flushMarkOf(flushMark),
    installed: installed === null ? undefined : decodeInstalled(Buffer.from(installed, 'base64')),
    recovering: body.recovering ?? undefined,
    previous: body.previous ?? undefined,
  };
}
