// Replays the write-ahead log, and caches the payloads of the newest entries. Segment
// files hold batches of records, and each batch's checksum is chained to that of the one before.
//
// Invariants: the result is what was written up to some batch, without a gap. At an invalid batch
// or a break in the checksum chain, reading stops and reports the position.

import { decodeEntry, type Entry } from '../../raft/index.ts';
import { type BatchHeader, type PlacedRecord, parseBatchHeader, parseRecords } from './batch.ts';
import { SECTOR_BYTES } from './layout.ts';
import { LogState } from './log-state.ts';
import { invalidateBases } from './log-writer.ts';
import type { InstalledSnapshot, LogRecord } from './records.ts';
import { SectorReader, type Segment } from './segment.ts';
import type { SegmentHeader } from './segment-header.ts';

/** A cache of the newest entries' payloads, bounded in bytes. */
export class TailWindow {
  readonly #bytesMax: number;
  #entries: { readonly index: number; readonly payload: Uint8Array }[] = [];
  #head = 0;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  apply(record: LogRecord): void {
    if (record.kind === 'truncate') {
      while (this.#entries.length > this.#head && (this.#last?.index ?? 0) >= record.from) {
        this.#bytes -= this.#entries.pop()?.payload.length ?? 0;
      }
    } else if (record.kind === 'entry') {
      // A copy: the payload is a view of a buffer many times its size.
      this.#entries.push({ index: record.index, payload: Buffer.from(record.payload) });
      this.#bytes += record.payload.length;
      while (this.#bytes > this.#bytesMax) this.#dropOldest();
    }
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.#bytes = 0;
  }

  /** Entries above `baseIndex`, contiguous up to the last one. */
  take(baseIndex: number): readonly Entry[] {
    return this.#entries
      .slice(this.#head)
      .filter((entry) => entry.index > baseIndex)
      .map((entry) => decodeEntry(entry.payload));
  }

  get #last(): { readonly index: number } | undefined {
    return this.#entries.at(-1);
  }

  #dropOldest(): void {
    this.#bytes -= this.#entries[this.#head]?.payload.length ?? 0;
    this.#head += 1;
    if (this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }
}

/** Where reading a segment stopped: at its end, or earlier at an invalid batch. */
export interface ReplayStop {
  readonly segment: Segment;
  readonly reader: SectorReader;
  readonly offset: number;
  /** The header of the batch at `offset`, if at least the header is valid. */
  readonly header: BatchHeader | undefined;
  /** The batch is valid by itself, but does not continue the checksum chain. */
  readonly chainBroken: boolean;
}

export interface Replay {
  readonly state: LogState;
  /** The chained checksum at the point where reading stopped. */
  readonly chain: number;
  /** The segments read, the last one perhaps in part. */
  readonly segments: readonly Segment[];
  readonly stop: ReplayStop;
  /** Reading stopped before the last segment. */
  readonly beforeEnd: boolean;
  /**
   * The byte range of the last segment header or batch that was read. Opening the log rewrites and
   * syncs it, so that it is durable.
   */
  readonly lastExtent: { readonly offset: number; readonly bytes: number };
}

export class Replayer {
  readonly state: LogState;
  readonly #seed: number;
  readonly #tail: TailWindow;
  readonly #segments: Segment[] = [];
  #chain: number;
  #lastExtent = { offset: 0, bytes: 0 };

  constructor(first: Segment, seed: number, tail: TailWindow) {
    this.state = new LogState(first.header);
    this.#chain = first.headerChain;
    this.#seed = seed;
    this.#tail = tail;
  }

  /** @throws {UNKNOWN_FORMAT} or {LOG_INVARIANT} */
  async run(path: readonly Segment[]): Promise<Replay> {
    let stop: ReplayStop | undefined;
    let beforeEnd = false;
    for (const [position, segment] of path.entries()) {
      const next = path[position + 1];
      if (position > 0) this.#enter(segment.header, segment.headerChain);
      this.#segments.push(segment);
      this.#lastExtent = { offset: 0, bytes: segment.headerBytes };
      stop = await this.#readSegment(segment, next?.header.previous?.endOffset);
      beforeEnd = next !== undefined;
      if (next !== undefined && !this.#continues(stop, next.header)) break;
    }
    if (stop === undefined) throw new Error('a log without segments is not replayed');
    const { state } = this;
    const lastExtent = this.#lastExtent;
    return { state, chain: this.#chain, segments: this.#segments, stop, beforeEnd, lastExtent };
  }

  /** Whether reading stopped exactly where the header of `next` says the previous segment ends. */
  #continues(stop: ReplayStop, next: SegmentHeader): boolean {
    const { previous, installed, base } = next;
    if (stop.offset !== previous?.endOffset || previous.chain !== this.#chain) return false;
    const { state } = this;
    if (base.index === state.lastIndex && base.term === state.lastTerm) return true;
    // A segment that was created after corruption may start from a snapshot whose install record is
    // no longer valid. `generation` counts up with each installed snapshot.
    return installed?.meta.index === base.index && installed.generation > state.generation;
  }

  #enter(header: SegmentHeader, chain: number): void {
    const { state } = this;
    const { installed } = header;
    if (installed !== undefined && installed.generation > state.generation) {
      this.#beforeInstall(installed);
      state.install(installed);
    }
    state.adoptHardState(header.hardState);
    state.generation = header.generation;
    state.flushMark = header.flushMark;
    state.recovering = header.recovering;
    this.#chain = chain;
  }

  /** Drops the cached payloads if the snapshot replaces the log. */
  #beforeInstall({ meta }: InstalledSnapshot): void {
    if (!this.state.keepsEntriesAfter(meta)) this.#tail.clear();
  }

  /** Applies batches until `limit`, or until there is none. */
  async #readSegment(segment: Segment, limit: number | undefined): Promise<ReplayStop> {
    const reader = await SectorReader.open(segment.handle);
    const context = { reader, sequence: segment.sequence, seed: this.#seed };
    let offset = segment.headerBytes;
    const stopAt = (header: BatchHeader | undefined, chainBroken: boolean): ReplayStop => {
      segment.endOffset = offset;
      return { segment, reader, offset, header, chainBroken };
    };
    while (limit === undefined || offset < limit) {
      const reading = await readBatch(context, offset);
      if (reading.kind === 'none') return stopAt(reading.header, false);
      const { header, records } = reading;
      if (header.previousChain !== this.#chain) return stopAt(header, true);
      for (const placed of records) {
        invalidateBases(this.#segments, placed.record, this.state);
        if (placed.record.kind === 'installed') this.#beforeInstall(placed.record);
        this.state.apply(placed.record, segment.sequence, placed.offset);
        this.#tail.apply(placed.record);
      }
      this.#chain = header.endChain;
      this.#lastExtent = { offset, bytes: header.paddedBytes };
      offset += header.paddedBytes;
    }
    return stopAt(undefined, false);
  }
}

export interface ReadContext {
  readonly reader: SectorReader;
  readonly sequence: number;
  /** The checksum seed of this data directory (identity.ts). */
  readonly seed: number;
}

export type BatchReadResult =
  | {
      readonly kind: 'batch';
      readonly header: BatchHeader;
      readonly records: readonly PlacedRecord[];
    }
  /** No valid batch. `header` is set if at least that is valid. */
  | { readonly kind: 'none'; readonly header: BatchHeader | undefined };

/** The batch at `offset`, all checksums verified. @throws {UNKNOWN_FORMAT} */
export async function readBatch(context: ReadContext, offset: number): Promise<BatchReadResult> {
  const position = { segment: context.sequence, offset };
  const sector = await context.reader.read(offset, SECTOR_BYTES);
  const header = parseBatchHeader(sector, position, context.seed);
  if (header === undefined) return { kind: 'none', header: undefined };
  const bytes = await context.reader.read(offset, header.paddedBytes);
  const records = parseRecords(bytes, header, offset);
  if (records === undefined) return { kind: 'none', header };
  return { kind: 'batch', header, records };
}
