// The size limits and intervals of the state store; each is a setting of the node. Applied changes
// collect in memory, in the *overlay*, until a flush writes them to disk.

import { DEFAULT_HISTORY_CONFIG, type HistoryConfig } from '../history/index.ts';

export interface StoreConfig {
  /** The settings of the immutable files that hold finished transactions. */
  readonly history: HistoryConfig;
  /** A change waits at most about this long before a flush begins. */
  readonly flushIntervalMs: number;
  /** Bytes in the active overlay at which a flush begins at once. */
  readonly flushBytes: number;
  /** Bytes in the active overlay at which applying waits for the flush in progress. */
  readonly overlayBytesMax: number;
  /** How often a flush polls while it waits for the Raft log to be durable, or for disk space. */
  readonly flushPollMs: number;
  readonly readCacheBytesMax: number;
  /** The minimum length of the flush log, the list of recent flushes (flush-log.ts). */
  readonly flushLogEntriesMin: number;
  /** Bounds the batches in LevelDB's write-ahead logs. Doubling it halves write amplification. */
  readonly writeBufferBytes: number;
  /** Pairs and bytes read from LevelDB at a time by ranges, snapshots and audits. */
  readonly pageKeysMax: number;
  readonly pageBytesMax: number;
  /**
   * Every interval, the scrub (docs/reference/glossary.md) reads up to the key and byte limits. It pauses for
   * `scrubPauseMs` after each pass. A byte limit of 0 disables it.
   */
  readonly scrubIntervalMs: number;
  readonly scrubKeysMax: number;
  readonly scrubBytesMax: number;
  readonly scrubPauseMs: number;
  /**
   * How often the nodes compare their state digests and one key range, to detect divergence. The
   * range has at most `compareKeysMax` keys and `scrubBytesMax` bytes.
   */
  readonly compareIntervalMs: number;
  readonly compareKeysMax: number;
  /** Payload bytes of one snapshot chunk. */
  readonly chunkBytesMax: number;
  /** Bytes buffered before a received snapshot is written and synced. */
  readonly receiveBatchBytes: number;
  /** A larger record in a snapshot counts as corruption, and nothing is allocated for it. */
  readonly recordBytesMax: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

/** The largest possible frame between nodes. Every record arrived in one, so none is larger. */
export const RECORD_BYTES_MAX = 520 * MIB;

export const DEFAULT_STORE_CONFIG: StoreConfig = {
  history: DEFAULT_HISTORY_CONFIG,
  flushIntervalMs: 1_000,
  flushBytes: 16 * MIB,
  overlayBytesMax: 64 * MIB,
  flushPollMs: 2,
  readCacheBytesMax: 16 * MIB,
  flushLogEntriesMin: 1_000,
  writeBufferBytes: 8 * MIB,
  pageKeysMax: 512,
  pageBytesMax: MIB,
  scrubIntervalMs: 1_000,
  scrubKeysMax: 250,
  scrubBytesMax: MIB,
  scrubPauseMs: 3_600_000,
  compareIntervalMs: 5_000,
  compareKeysMax: 2_000,
  chunkBytesMax: 256 * KIB,
  receiveBatchBytes: MIB,
  recordBytesMax: RECORD_BYTES_MAX,
};
