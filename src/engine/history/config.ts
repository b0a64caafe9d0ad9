// The sizes of history files and of their parts.

export interface HistoryConfig {
  /** Before compression. A block of an index without records is a quarter of it. */
  readonly blockBytes: number;
  /** Read or written at a time by merges, snapshots and backups. */
  readonly runBytes: number;
  readonly fileTransactionsMax: number;
  readonly fileBytesMax: number;
  /** So many files of about one size are merged into one. */
  readonly mergeCount: number;
  /** The expiries in a file are at most this far apart, or a 16th of the time until the first. */
  readonly fileSpanMs: number;
  readonly cacheBytesMax: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_HISTORY_CONFIG: HistoryConfig = {
  blockBytes: 32 * KIB,
  runBytes: 256 * KIB,
  fileTransactionsMax: 512 * KIB,
  fileBytesMax: 256 * MIB,
  mergeCount: 10,
  fileSpanMs: 3_600_000,
  cacheBytesMax: 4 * MIB,
};
