// Tracks which part of the log, and which HardState, is durable on this node.
//
// Invariants
//   W1. Writes complete in the order of their ids. Reporting one completes all earlier ones.
//   W2. durableIndex never covers an entry that was replaced later. A truncation lowers what the
//       outstanding writes cover. Otherwise an old write would vouch for a new entry with the same
//       index.
//   W3. durableHardState changes only when the write that contains it has completed.
//
// Sources: paper Fig. 2 ("updated on stable storage before responding to RPCs"); thesis §10.2.1.

import { assertThat } from '../assert.ts';
import type { HardState, LogIndex } from '../types.ts';

interface Write {
  readonly writeId: number;
  readonly hardState: HardState | undefined;
  readonly recovered: boolean;
  /** The last index that is durable after this write. A truncation lowers it. */
  coversIndex: LogIndex;
}

/** Tracks the disk writes in flight, and how much of the log and HardState is durable. */
export class Writes {
  #durableIndex: LogIndex;
  #durableHardState: HardState;
  #outstanding: Write[] = [];
  #lastWriteId = 0;
  #recovered = false;

  constructor(durableIndex: LogIndex, hardState: HardState) {
    this.#durableIndex = durableIndex;
    this.#durableHardState = hardState;
  }

  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  get durableHardState(): HardState {
    return this.#durableHardState;
  }

  /**
   * Whether the write is durable that ends this node's `recovering` state, in which it may have
   * lost acknowledged entries and does not vote.
   */
  get recovered(): boolean {
    return this.#recovered;
  }

  get outstandingCount(): number {
    return this.#outstanding.length;
  }

  /** Registers a write of everything up to `lastIndex`. Returns its id, counted from 1. */
  begin(lastIndex: LogIndex, hardState: HardState | undefined, recovered = false): number {
    this.#lastWriteId += 1;
    const writeId = this.#lastWriteId;
    this.#outstanding.push({ writeId, hardState, recovered, coversIndex: lastIndex });
    return writeId;
  }

  /** `writeId` and all writes before it have completed. Idempotent. */
  complete(writeId: number): void {
    assertThat(writeId <= this.#lastWriteId, () => `write ${writeId} was never asked for`);
    let done = 0;
    for (const write of this.#outstanding) {
      if (write.writeId > writeId) break;
      done += 1;
      this.#durableIndex = Math.max(this.#durableIndex, write.coversIndex);
      this.#durableHardState = write.hardState ?? this.#durableHardState;
      this.#recovered ||= write.recovered;
    }
    if (done > 0) this.#outstanding.splice(0, done);
  }

  /** Entries from `index` on were replaced. No earlier write counts for them any more (W2). */
  truncateFrom(index: LogIndex): void {
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
    for (const write of this.#outstanding)
      write.coversIndex = Math.min(write.coversIndex, index - 1);
  }

  /** A snapshot that covers everything up to `index` is durable and installed. */
  installed(index: LogIndex): void {
    this.#durableIndex = Math.max(this.#durableIndex, index);
  }
}
