// A byte-bounded cache of the log's tail, `[firstIndex, nextIndex)`. Older entries come from disk.
//
// Invariants: an entry that is not on disk is never removed, because it could not be read again. So
// while much is being written, the cache can exceed its limit.

import { assertThat } from '../assert.ts';
import type { Entry, LogIndex } from '../types.ts';

/** Empty slots at the start of the arrays are removed when there are at least this many. */
const COMPACT_SLOTS_MIN = 256;

/** A byte-bounded in-memory cache of the log's tail. */
export class Window {
  readonly #bytesMax: number;
  #slots: (Entry | undefined)[] = [];
  #sizes: number[] = [];
  /** Position of `firstIndex` in the arrays. The slots before it are empty. */
  #head = 0;
  #firstIndex: LogIndex;
  #bytes = 0;

  constructor(bytesMax: number, firstIndex: LogIndex) {
    this.#bytesMax = bytesMax;
    this.#firstIndex = firstIndex;
  }

  /** Equal to `nextIndex` when nothing is cached. */
  get firstIndex(): LogIndex {
    return this.#firstIndex;
  }

  get nextIndex(): LogIndex {
    return this.#firstIndex + this.#slots.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  append(entry: Entry, bytes: number): void {
    assertThat(entry.index === this.nextIndex, () => `payload ${entry.index} leaves a hole`);
    this.#slots.push(entry);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  at(index: LogIndex): Entry | undefined {
    if (index < this.#firstIndex) return undefined;
    return this.#slots[this.#head + index - this.#firstIndex];
  }

  /** Size of a cached entry; 0 for others. */
  sizeAt(index: LogIndex): number {
    if (index < this.#firstIndex) return 0;
    return this.#sizes[this.#head + index - this.#firstIndex] ?? 0;
  }

  /** Entries `[from, to)` when all are cached. */
  slice(from: LogIndex, to: LogIndex): readonly Entry[] | undefined {
    if (from < this.#firstIndex || to > this.nextIndex || from > to) return undefined;
    const start = this.#head + from - this.#firstIndex;
    return this.#slots.slice(start, start + to - from) as Entry[];
  }

  truncateFrom(index: LogIndex): void {
    if (index <= this.#firstIndex) {
      this.resetTo(index);
      return;
    }
    while (this.nextIndex > index) {
      this.#slots.pop();
      this.#bytes -= this.#sizes.pop() ?? 0;
    }
  }

  /** Starts empty at `index`. */
  resetTo(index: LogIndex): void {
    this.#slots = [];
    this.#sizes = [];
    this.#head = 0;
    this.#firstIndex = index;
    this.#bytes = 0;
  }

  /** Drops the entries at and below `index`. */
  dropTo(index: LogIndex): void {
    if (index >= this.nextIndex) {
      this.resetTo(index + 1);
      return;
    }
    while (this.#firstIndex <= index) this.#evictFirst();
  }

  /** Removes the oldest entries that are on disk, until the limit holds. */
  evict(durableIndex: LogIndex): void {
    while (this.#bytes > this.#bytesMax && this.#firstIndex <= durableIndex) {
      if (this.#firstIndex === this.nextIndex) return;
      this.#evictFirst();
    }
  }

  #evictFirst(): void {
    this.#bytes -= this.#sizes[this.#head] ?? 0;
    this.#slots[this.#head] = undefined;
    this.#head += 1;
    this.#firstIndex += 1;
    if (this.#head >= COMPACT_SLOTS_MIN && this.#head * 2 >= this.#slots.length) {
      this.#slots = this.#slots.slice(this.#head);
      this.#sizes = this.#sizes.slice(this.#head);
      this.#head = 0;
    }
  }
}

// ------------------------------------------------------------------------------------------------
// The size of an entry, as all byte limits of the Raft core count it: its content plus a fixed
// overhead.

/** A generous estimate per entry, and per command in it. */
const OVERHEAD_BYTES = 32;
const MEMBER_BYTES = 64;

export function commandsBytes(commands: readonly Uint8Array[]): number {
  let bytes = OVERHEAD_BYTES;
  for (const command of commands) bytes += OVERHEAD_BYTES + command.byteLength;
  return bytes;
}

export function entryBytes(entry: Entry): number {
  switch (entry.kind) {
    case 'commands':
      return commandsBytes(entry.commands);
    case 'noop':
      return OVERHEAD_BYTES;
    case 'configuration':
      return OVERHEAD_BYTES + MEMBER_BYTES * entry.configuration.members.length;
  }
}
