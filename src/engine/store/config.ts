// The bounds and rates of the state store; each is a config key of the node.

import { DEFAULT_HISTORY_CONFIG, type HistoryConfig } from '../history/index.ts';

export interface StoreConfig {
  readonly history: HistoryConfig;
  /** A change waits at most about this long before a flush begins. */
  readonly flushIntervalMs: number;
  /** Bytes in the active overlay at which a flush begins at once. */
  readonly flushBytes: number;
  /** Bytes in the active overlay at which applying waits for the flush in progress. */
  readonly overlayBytesMax: number;
  /** How often a waiting flush polls the durable log and the free space. */
  readonly flushPollMs: number;
  readonly readCacheBytesMax: number;
  /** The minimum number of entries kept in the list of flushes (ledger.ts). */
  readonly ledgerKeepMin: number;
  /** Bounds the batches in LevelDB's write-ahead logs. Doubling it halves write amplification. */
  readonly writeBufferBytes: number;
  /** Pairs and bytes read from LevelDB at a time by ranges, snapshots and audits. */
  readonly pageKeysMax: number;
  readonly pageBytesMax: number;
  /**
   * Every interval, the scrub reads up to the key and byte limits. It pauses for `scrubRestMs`
   * after each pass. A byte limit of 0 disables it.
   */
  readonly scrubIntervalMs: number;
  readonly scrubKeysMax: number;
  readonly scrubBytesMax: number;
  readonly scrubRestMs: number;
  /**
   * How often the nodes compare their digests and a key range. The range has at most
   * `compareKeysMax` keys and `scrubBytesMax` bytes.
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

/** The peer frame limit: every record arrived in one frame, whatever the settings. */
export const RECORD_BYTES_MAX = 520 * MIB;

export const DEFAULT_STORE_CONFIG: StoreConfig = {
  history: DEFAULT_HISTORY_CONFIG,
  flushIntervalMs: 1_000,
  flushBytes: 16 * MIB,
  overlayBytesMax: 64 * MIB,
  flushPollMs: 2,
  readCacheBytesMax: 16 * MIB,
  ledgerKeepMin: 1_000,
  writeBufferBytes: 8 * MIB,
  pageKeysMax: 512,
  pageBytesMax: MIB,
  scrubIntervalMs: 1_000,
  scrubKeysMax: 250,
  scrubBytesMax: MIB,
  scrubRestMs: 3_600_000,
  compareIntervalMs: 5_000,
  compareKeysMax: 2_000,
  chunkBytesMax: 256 * KIB,
  receiveBatchBytes: MIB,
  recordBytesMax: RECORD_BYTES_MAX,
};
