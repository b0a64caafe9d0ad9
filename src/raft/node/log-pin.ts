// Pins the log until a snapshot's receiver has caught up. Otherwise the entries after a large
// snapshot would be deleted during its install, and the receiver would need another.
//
// Invariants
//   LP1. The log kept for a node is at most `pinBytesMax` plus twice the snapshot bytes sent to it.
//        The bound grows with the snapshot, because a larger one takes longer, and so more is
//        written meanwhile.
//   LP2. Entries that the receiver has acknowledged no longer count. So a receiver that is faster
//        than the log grows can always finish.
//   LP3. The pin is released if a node has its snapshot, and then acknowledges nothing for
//        `snapshotStallMsMax`.

import type { LogIndex, MonotonicMs } from '../core/index.ts';

/** A sample of this node's log position at one moment. */
export interface LogReading {
  readonly appliedIndex: LogIndex;
  /** The total size of the entries written since the process started. */
  readonly totalBytes: number;
  readonly nowMs: MonotonicMs;
}

export interface PinLimits {
  readonly pinBytesMax: number;
  readonly snapshotStallMsMax: number;
}

const LOG_BYTES_PER_SNAPSHOT_BYTE = 2;
/** The log is sampled each time it grows by the pin's byte limit divided by this. */
const SAMPLES_PER_LIMIT = 32;

/** Keeps log entries from compaction until a snapshot's receiver has caught up. */
export class LogPin {
  /** Entries above this index are kept. */
  index: LogIndex;
  readonly #limits: PinLimits;
  #bytesMax: number;
  /**
   * The last sample that the receiver has reached, and later ones. They estimate its lag in bytes.
   */
  #reached: LogReading;
  #laterSamples: LogReading[] = [];
  /** When the receiver last made progress. Undefined while the snapshot is being sent. */
  #progressAtMs: MonotonicMs | undefined;

  constructor(start: LogReading, limits: PinLimits) {
    this.index = start.appliedIndex;
    this.#limits = limits;
    this.#bytesMax = limits.pinBytesMax;
    this.#reached = start;
  }

  chunkSent(bytes: number): void {
    this.#bytesMax += LOG_BYTES_PER_SNAPSHOT_BYTE * bytes;
  }

  snapshotSent(nowMs: MonotonicMs): void {
    this.#progressAtMs = nowMs;
  }

  /**
   * Advances the pin to what the receiver has acknowledged. Returns false if it can be released.
   */
  advance(matchIndex: LogIndex, log: LogReading): boolean {
    if (this.#progressAtMs !== undefined) {
      if (matchIndex >= log.appliedIndex) return false;
      if (matchIndex > this.index) {
        this.index = matchIndex;
        this.#progressAtMs = log.nowMs;
      }
      if (log.nowMs - this.#progressAtMs > this.#limits.snapshotStallMsMax) return false;
    }
    const isReached = ({ appliedIndex }: LogReading): boolean => appliedIndex <= this.index;
    this.#reached = this.#laterSamples.findLast(isReached) ?? this.#reached;
    this.#laterSamples = this.#laterSamples.filter((reading) => !isReached(reading));
    const newBytes = log.totalBytes - (this.#laterSamples.at(-1) ?? this.#reached).totalBytes;
    if (newBytes > this.#bytesMax / SAMPLES_PER_LIMIT) this.#laterSamples.push(log);
    return log.totalBytes - this.#reached.totalBytes <= this.#bytesMax;
  }
}
