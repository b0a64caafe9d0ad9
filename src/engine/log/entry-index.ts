// In-memory index of the write-ahead log: each entry's segment file, offset, length and time. An
// entry takes 16 bytes, in typed arrays.
//
// Invariants: log indexes are contiguous; within a segment, offsets grow.

import type { LogIndex, LogTimeMs } from '../../raft/index.ts';
import { LogError } from './errors.ts';

export interface EntryLocation {
  readonly segment: number;
  /** The offset of the record header. */
  readonly offset: number;
  readonly payloadBytes: number;
  readonly timeMs: LogTimeMs;
}

const INITIAL_CAPACITY = 64;
/** Records begin at multiples of this. So an offset of up to 32 GiB can be stored in 32 bits. */
const OFFSET_UNIT_BYTES = 8;

/** The consecutive entries of one segment. */
class SegmentEntries {
  readonly segment: number;
  /** The log index of the entry at array position `skipped`. */
  first: LogIndex;
  /** The number of leading array positions whose entries were dropped. */
  skipped = 0;
  count = 0;
  #offsets = new Uint32Array(INITIAL_CAPACITY);
  #lengths = new Uint32Array(INITIAL_CAPACITY);
  #times = new Float64Array(INITIAL_CAPACITY);

  constructor(segment: number, first: LogIndex) {
    this.segment = segment;
    this.first = first;
  }

  push(offset: number, payloadBytes: number, timeMs: number): void {
    const at = this.skipped + this.count;
    if (at === this.#offsets.length) this.#grow();
    this.#offsets[at] = offset / OFFSET_UNIT_BYTES;
    this.#lengths[at] = payloadBytes;
    this.#times[at] = timeMs;
    this.count += 1;
  }

  at(index: LogIndex): EntryLocation {
    const at = this.skipped + index - this.first;
    return {
      segment: this.segment,
      offset: (this.#offsets[at] ?? 0) * OFFSET_UNIT_BYTES,
      payloadBytes: this.#lengths[at] ?? 0,
      timeMs: this.#times[at] ?? 0,
    };
  }

  #grow(): void {
    const capacity = this.#offsets.length * 2;
    const [offsets, lengths, times] = [this.#offsets, this.#lengths, this.#times];
    this.#offsets = new Uint32Array(capacity);
    this.#lengths = new Uint32Array(capacity);
    this.#times = new Float64Array(capacity);
    this.#offsets.set(offsets);
    this.#lengths.set(lengths);
    this.#times.set(times);
  }
}

export class EntryIndex {
  #segments: SegmentEntries[] = [];

  push(index: LogIndex, location: EntryLocation): void {
    let entries = this.#segments.at(-1);
    if (entries !== undefined && entries.first + entries.count !== index) {
      throw new LogError('LOG_INVARIANT', `entry ${index} does not follow in the index`);
    }
    if (entries?.segment !== location.segment) {
      entries = new SegmentEntries(location.segment, index);
      this.#segments.push(entries);
    }
    entries.push(location.offset, location.payloadBytes, location.timeMs);
  }

  /** Undefined when the log does not hold the entry. O(segments). */
  find(index: LogIndex): EntryLocation | undefined {
    for (let at = this.#segments.length - 1; at >= 0; at -= 1) {
      const entries = this.#segments[at];
      if (entries === undefined || index >= entries.first + entries.count) return undefined;
      if (index >= entries.first) return entries.at(index);
    }
    return undefined;
  }

  truncateFrom(index: LogIndex): void {
    for (
      let entries = this.#segments.at(-1);
      entries !== undefined;
      entries = this.#segments.at(-1)
    ) {
      entries.count = Math.min(entries.count, Math.max(0, index - entries.first));
      if (entries.count > 0) return;
      this.#segments.pop();
    }
  }

  /** Forgets entries at and below `index`. */
  dropThrough(index: LogIndex): void {
    for (let entries = this.#segments[0]; entries !== undefined; entries = this.#segments[0]) {
      const drop = Math.min(entries.count, Math.max(0, index + 1 - entries.first));
      entries.first += drop;
      entries.skipped += drop;
      entries.count -= drop;
      if (entries.count > 0) return;
      this.#segments.shift();
    }
  }
}
