// Size limits for the history: the immutable files that hold finished transactions.

export interface HistoryConfig {
  /** The uncompressed size of a block of transaction records. Index blocks are a quarter of it. */
  readonly blockBytes: number;
  /** The bytes that merges, snapshots and backups read or write at a time. */
  readonly ioChunkBytes: number;
  readonly fileTransactionsMax: number;
  readonly fileBytesMax: number;
  /** The number of small files with similar expiry that triggers a merge (merge-policy.ts). */
  readonly mergeCount: number;
  /**
   * Files are bucketed by expiry time. This is the width of the buckets that expire soonest. A
   * later bucket is wider: up to a 16th of the time from now to its start.
   */
  readonly fileSpanMs: number;
  readonly cacheBytesMax: number;
}

/**
 * The largest block that is compressed. Deflating or inflating a larger one would block the event
 * loop. Also, its size in the index then tells a reader how much memory it takes.
 */
export function deflatedBytesMax({ blockBytes }: HistoryConfig): number {
  return 8 * blockBytes;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_HISTORY_CONFIG: HistoryConfig = {
  blockBytes: 32 * KIB,
  ioChunkBytes: 256 * KIB,
  fileTransactionsMax: 512 * KIB,
  fileBytesMax: 256 * MIB,
  mergeCount: 10,
  fileSpanMs: 3_600_000,
  cacheBytesMax: 4 * MIB,
};
