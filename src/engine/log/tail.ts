// Classifies the end of the log as clean, torn, damaged or ambiguous (src/engine/DESIGN.md
// §Storage, "When a node starts").
//
//   clean      nothing follows
//   torn       the last batch, with a sector that never reached the disk, or only in part
//   damaged    a valid batch follows the unreadable one, which was therefore acknowledged
//   ambiguous  the last batch, complete, and its checksums do not match
//
// Log segments are preallocated with zeroes. A sector with at most one non-zero byte counts as
// empty, because a bit flip in unwritten space does no harm (layout.ts isNearZeroSector).

import { Buffer } from 'node:buffer';
import type { RecoveringInfo } from '../../raft/index.ts';
import { type BatchHeader, endsEarly, endsInHeader, parseBatchHeader } from './batch.ts';
import { countZeroSectors, isNearZeroSector, SECTOR_BYTES, segmentName } from './layout.ts';
import type { ReadContext, Replay } from './replay.ts';
import type { SectorReader } from './segment.ts';
import type { SegmentScan } from './segment-scan.ts';

export type TailFinding =
  | { readonly kind: 'clean' }
  /** `[from, to)` is to be zeroed. */
  | { readonly kind: 'torn'; readonly from: number; readonly to: number }
  | { readonly kind: 'damaged' }
  | { readonly kind: 'ambiguous' };

const CHUNK_BYTES = 1024 * 1024;
const ZEROES = Buffer.alloc(CHUNK_BYTES);

/** Visits every sector from `from` to the end of the file that is not all zeroes. */
export async function forEachWrittenSector(
  reader: SectorReader,
  from: number,
  visit: (sector: Uint8Array, offset: number) => void,
): Promise<void> {
  for (let at = from; at < reader.sizeBytes; at += CHUNK_BYTES) {
    const length = Math.min(CHUNK_BYTES, reader.sizeBytes - at);
    const chunk = await reader.read(at, length);
    if (ZEROES.subarray(0, length).equals(chunk)) continue;
    for (let offsetInChunk = 0; offsetInChunk < length; offsetInChunk += SECTOR_BYTES) {
      const sector = chunk.subarray(offsetInChunk, offsetInChunk + SECTOR_BYTES);
      if (!ZEROES.subarray(0, sector.length).equals(sector)) visit(sector, at + offsetInChunk);
    }
  }
}

interface TailScan {
  readonly validBatch: boolean;
  /** Whether some sector has more than a stray bit. */
  readonly hasData: boolean;
  /** The offset after the last sector that is not all zeroes. */
  readonly writtenEnd: number;
}

async function scanRest(context: ReadContext, from: number): Promise<TailScan> {
  let validBatch = false;
  let hasData = false;
  let writtenEnd = from;
  await forEachWrittenSector(context.reader, from, (sector, offset) => {
    writtenEnd = offset + SECTOR_BYTES;
    if (isNearZeroSector(sector, 0)) return;
    hasData = true;
    const position = { segment: context.sequence, offset };
    if (parseBatchHeader(sector, position, context.seed) !== undefined) validBatch = true;
  });
  return { validBatch, hasData, writtenEnd };
}

/** Classifies the unreadable data at `offset` of the last segment. */
async function inspectTail(
  context: ReadContext,
  offset: number,
  header: BatchHeader | undefined,
): Promise<TailFinding> {
  if (header !== undefined) {
    const extent = await context.reader.read(offset, header.paddedBytes);
    const missing = countZeroSectors(extent) - header.nearZeroSectors;
    const rest = await scanRest(context, offset + header.paddedBytes);
    if (rest.validBatch) return { kind: 'damaged' };
    return missing > 0 || endsEarly(extent, header)
      ? { kind: 'torn', from: offset, to: rest.writtenEnd }
      : { kind: 'ambiguous' };
  }
  const sector = (await context.reader.read(offset, SECTOR_BYTES)).slice();
  const rest = await scanRest(context, offset + SECTOR_BYTES);
  if (rest.validBatch) return { kind: 'damaged' };
  const hasFirstSector = !isNearZeroSector(sector, 0);
  if (hasFirstSector && !endsInHeader(sector)) return { kind: 'ambiguous' };
  // The batch's first sector is missing or torn, but later ones may have been written.
  if (hasFirstSector || rest.hasData) return { kind: 'torn', from: offset, to: rest.writtenEnd };
  return { kind: 'clean' };
}

// ------------------------------------------------------------------------------------------------
// Decides whether every acknowledged write has been read.

export interface Damage {
  readonly reason: RecoveringInfo['reason'];
  readonly file: string;
  readonly offset: number;
}

export type LogCondition =
  | { readonly kind: 'intact' }
  /** `[from, to)` of the last segment was only partly written, and was never acknowledged. */
  | { readonly kind: 'torn'; readonly from: number; readonly to: number }
  | { readonly kind: 'damage'; readonly damage: Damage };

/** `replay` is undefined when the first segment cannot be read. @throws {UNKNOWN_FORMAT} */
export async function classifyLog(
  scan: SegmentScan,
  replay: Replay | undefined,
  seed: number,
): Promise<LogCondition> {
  // The number of a segment that should continue the log, but is missing or unreadable.
  const missing = scan.brokenAt;
  const atBreak = (): LogCondition => {
    const file = segmentName(missing ?? 0);
    return { kind: 'damage', damage: { reason: 'damaged', file, offset: 0 } };
  };
  if (replay === undefined) return atBreak();
  const { segment, offset, reader, header, chainBroken } = replay.stop;
  const here = (reason: Damage['reason']): LogCondition => {
    return { kind: 'damage', damage: { reason, file: segmentName(segment.sequence), offset } };
  };
  if (replay.beforeEnd || chainBroken) return here('damaged');
  const finding = await inspectTail({ reader, sequence: segment.sequence, seed }, offset, header);
  if (missing !== undefined) return finding.kind === 'clean' ? atBreak() : here('damaged');
  switch (finding.kind) {
    case 'clean':
      return { kind: 'intact' };
    case 'torn':
      return finding;
    case 'damaged':
    case 'ambiguous':
      return here(finding.kind);
  }
}
