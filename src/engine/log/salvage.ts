// Reads the intact batches that follow a corrupt position in the write-ahead log, and salvages what
// stays true regardless of the loss: Raft's term and vote (HardState, which must never regress),
// how far the state was flushed (`FlushMark`), the newest installed snapshot, and the index from
// which the lost part changed the log. Entries are not used, because there may be gaps between
// them.

import type { HardState } from '../../raft/index.ts';
import { parseBatchHeader } from './batch.ts';
import type { FlushMark, InstalledSnapshot, LogRecord } from './records.ts';
import { readBatch } from './replay.ts';
import { SectorReader } from './segment.ts';
import type { SegmentHeader } from './segment-header.ts';
import type { SegmentFile } from './segment-scan.ts';
import { newerHardState } from './slots.ts';
import { forEachWrittenSector } from './tail.ts';

/** Collects what can still be trusted from the batches after a corrupt position in the log. */
export class Salvage {
  hardState: HardState = { term: 0, vote: undefined };
  flushMark: FlushMark | undefined;
  installed: InstalledSnapshot | undefined;
  /** Lowest index that a lost batch wrote or invalidated; undefined when none is known. */
  lowestTouchedIndex: number | undefined;
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
  }

  /** Collects from `file`, from `offset` on. */
  async collect(file: SegmentFile, offset: number): Promise<void> {
    if (offset === 0 && file.parsed !== undefined) this.#header(file.parsed.header);
    const reader = await SectorReader.open(file.handle);
    const context = { reader, sequence: file.sequence, seed: this.#seed };
    const starts: number[] = [];
    await forEachWrittenSector(reader, offset, (sector, at) => {
      const header = parseBatchHeader(sector, { segment: file.sequence, offset: at }, this.#seed);
      if (header === undefined) return;
      starts.push(at);
      this.recordTouchedIndex(header.lowestTouchedIndex);
    });
    for (const start of starts) {
      const reading = await readBatch(context, start);
      if (reading.kind === 'none') continue;
      for (const { record } of reading.records) this.#record(record);
    }
  }

  recordTouchedIndex(index: number): void {
    if (index !== 0) this.lowestTouchedIndex = Math.min(index, this.lowestTouchedIndex ?? index);
  }

  #header(header: SegmentHeader): void {
    this.hardState = newerHardState(this.hardState, header.hardState);
    if (header.flushMark !== undefined) this.#flushMark(header.flushMark);
    if (header.installed !== undefined) this.#installed(header.installed);
  }

  #record(record: LogRecord): void {
    if (record.kind === 'hardState') {
      this.hardState = newerHardState(this.hardState, record.hardState);
    } else if (record.kind === 'flushMark') {
      this.#flushMark(record.mark);
    } else if (record.kind === 'installed') {
      this.#installed({ meta: record.meta, generation: record.generation });
    }
  }

  #flushMark(mark: FlushMark): void {
    if (mark.appliedIndex >= (this.flushMark?.appliedIndex ?? 0)) this.flushMark = mark;
  }

  #installed(installed: InstalledSnapshot): void {
    if (installed.generation > (this.installed?.generation ?? 0)) this.installed = installed;
  }
}
