// The in-memory state that results from the write-ahead log's records. Replay and live writes apply
// records through the same function, so they always agree.
//
// Invariants
// Entries have no gap, and their terms never decrease (Raft paper Fig. 3, Log Matching). Term and
// vote never go back (Raft paper §5.1). When a snapshot is installed, the entries after it are kept
// if the log contains the snapshot's last entry. Otherwise the whole log is dropped (Raft paper
// §7).

import {
  type Configuration,
  decodeEntry,
  type HardState,
  type LogIndex,
  type LogTimeMs,
  type RecoveringInfo,
  type SnapshotMeta,
  type Term,
  type TermRun,
} from '../../raft/index.ts';
import { EntryIndex } from './entry-index.ts';
import { LogError } from './errors.ts';
import type { EntryRecord, FlushMark, InstalledSnapshot, LogRecord } from './records.ts';
import type { SegmentHeader } from './segment-header.ts';
import { newerHardState } from './slots.ts';

interface ConfigurationAtIndex {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

export class LogState {
  readonly entries = new EntryIndex();
  /** The position just before the first entry that the log still has. */
  base: SnapshotMeta;
  lastIndex: LogIndex;
  lastTerm: Term;
  lastTimeMs: LogTimeMs;
  hardState: HardState;
  /** The last recorded flush of the state machine to disk. */
  flushMark: FlushMark | undefined;
  installed: InstalledSnapshot | undefined;
  /** The number of the state machine's directory. Installing a snapshot switches to a new one. */
  generation: number;
  /** Set while the node may have lost acknowledged entries, until it has caught up. */
  recovering: RecoveringInfo | undefined;
  #termRuns: TermRun[] = [];
  #configurations: ConfigurationAtIndex[] = [];

  constructor(header: Omit<SegmentHeader, 'sequence' | 'previous'>) {
    this.base = header.base;
    this.lastIndex = header.base.index;
    this.lastTerm = header.base.term;
    this.lastTimeMs = header.base.timeMs;
    this.hardState = header.hardState;
    this.flushMark = header.flushMark;
    this.installed = header.installed;
    this.generation = header.generation;
    this.recovering = header.recovering;
  }

  get termRuns(): readonly TermRun[] {
    return this.#termRuns;
  }

  get configurations(): readonly ConfigurationAtIndex[] {
    return this.#configurations;
  }

  /** The log's last position, which is the base of a segment file that starts here. */
  get end(): SnapshotMeta {
    const configuration = this.#configurations.at(-1)?.configuration ?? this.base.configuration;
    return { index: this.lastIndex, term: this.lastTerm, timeMs: this.lastTimeMs, configuration };
  }

  /**
   * The state machine's data is durable up to this index, as a recorded flush or an installed
   * snapshot proves.
   */
  get durableStateIndex(): LogIndex {
    return Math.max(this.flushMark?.appliedIndex ?? 0, this.installed?.meta.index ?? 0);
  }

  /** The term at `index`; undefined outside `[base, last]`. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.base.index) return this.base.term;
    if (index < this.base.index || index > this.lastIndex) return undefined;
    return this.#termRuns.findLast((run) => run.first <= index)?.term;
  }

  /** @throws {LOG_INVARIANT} when the record contradicts what came before. */
  apply(record: LogRecord, segment: number, offset: number): void {
    switch (record.kind) {
      case 'entry':
        this.#entry(record, segment, offset);
        return;
      case 'hardState':
        this.adoptHardState(record.hardState);
        return;
      case 'truncate':
        this.#truncate(record.from);
        return;
      case 'mark':
        return;
      case 'flushMark':
        this.flushMark = record.mark;
        return;
      case 'installed':
        this.install({ meta: record.meta, generation: record.generation });
        return;
      case 'recovering':
        this.recovering = record.info;
        return;
      case 'recovered':
        this.recovering = undefined;
        return;
    }
  }

  adoptHardState(hardState: HardState): void {
    this.hardState = newerHardState(this.hardState, hardState);
  }

  /**
   * Whether installing the snapshot keeps the entries after it. A snapshot can be below the base
   * when replay begins at a segment file with a later base. Then either the entries were kept when
   * the snapshot was installed, or that base has been invalidated.
   */
  keepsEntriesAfter(meta: SnapshotMeta): boolean {
    return meta.index < this.base.index || this.termAt(meta.index) === meta.term;
  }

  install(installed: InstalledSnapshot): void {
    const { meta } = installed;
    if (this.keepsEntriesAfter(meta)) {
      if (meta.index >= this.base.index) this.compactTo(meta);
    } else {
      this.entries.truncateFrom(0);
      this.#termRuns = [];
      this.#configurations = [];
      this.base = meta;
      this.lastIndex = meta.index;
      this.lastTerm = meta.term;
      this.lastTimeMs = meta.timeMs;
    }
    this.installed = installed;
    this.generation = installed.generation;
  }

  /** Moves the base up; entries at and below it are no longer part of the log. */
  compactTo(base: SnapshotMeta): void {
    this.entries.dropThrough(base.index);
    this.#configurations = this.#configurations.filter((placed) => placed.index > base.index);
    this.#termRuns = this.#termRuns
      .filter((_, at) => (this.#termRuns[at + 1]?.first ?? this.lastIndex + 1) > base.index + 1)
      .map((run) => ({ first: Math.max(run.first, base.index + 1), term: run.term }));
    this.base = base;
  }

  #entry(record: EntryRecord, segment: number, offset: number): void {
    const { index, term, timeMs } = record;
    if (index !== this.lastIndex + 1 || term < this.lastTerm) {
      throw new LogError(
        'LOG_INVARIANT',
        `entry ${index} of term ${term} after ${this.lastIndex} of term ${this.lastTerm}`,
      );
    }
    const payloadBytes = record.payload.length;
    this.entries.push(index, { segment, offset, payloadBytes, timeMs });
    if (this.#termRuns.at(-1)?.term !== term) this.#termRuns.push({ first: index, term });
    if (record.configuration) {
      const entry = decodeEntry(record.payload);
      if (entry.kind !== 'configuration') {
        throw new LogError('LOG_INVARIANT', `entry ${index} is not the configuration it claims`);
      }
      this.#configurations.push({ index, configuration: entry.configuration });
    }
    this.lastIndex = index;
    this.lastTerm = term;
    this.lastTimeMs = timeMs;
  }

  #truncate(from: LogIndex): void {
    if (from <= this.base.index || from > this.lastIndex + 1) {
      throw new LogError(
        'LOG_INVARIANT',
        `truncation from ${from} in a log of (${this.base.index}, ${this.lastIndex}]`,
      );
    }
    this.entries.truncateFrom(from);
    this.#termRuns = this.#termRuns.filter((run) => run.first < from);
    this.#configurations = this.#configurations.filter((placed) => placed.index < from);
    this.lastIndex = from - 1;
    this.lastTerm = this.termAt(from - 1) ?? this.base.term;
    this.lastTimeMs = this.entries.find(from - 1)?.timeMs ?? this.base.timeMs;
  }
}
