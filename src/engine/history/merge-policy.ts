// Chooses which history files (docs/reference/glossary.md) to merge. Pure.
//
// Files are grouped into buckets by expiry, so that retention deletes whole files. In a bucket, the
// sizes should form a geometric series: each file over `GROWTH` times all smaller ones together.
// The files up to the last one that breaks this rule are the bucket's backlog.
//
// Invariants
//   MP1. When nothing is left to merge, the backlogs together have at most `BACKLOG_MAX` files. Any
//        other file is half full, or one of its bucket's series. A series has at most
//        1 + log4(fileTransactionsMax) files, which is 10 by default, whatever the load was.
//   MP2. Merging a backlog makes its largest file at least a third larger. So a transaction is
//        rewritten a logarithmic number of times.

import type { HistoryConfig } from './config.ts';
import type { FileStats } from './file-index.ts';

export interface Mergeable {
  readonly entry: { readonly number: number; readonly bytes: number };
  readonly index: FileStats & { readonly blockCount: number };
}

const GROWTH = 3;
export const BACKLOG_MAX = 16;
const INPUTS_MAX = 32;
/**
 * Bounds a file's index, which is encoded in one step. Files of large, compressible records reach
 * this limit first.
 */
const FILE_BLOCKS_MAX = 32_768;
/** A bucket's width is at most the time until it begins, divided by this number. */
const BUCKETS_PER_DOUBLING = 16;
/** A file counts as stable when this many times `mergeCount` newer ones were written. */
const STABLE_AFTER_MERGES = 8;

/**
 * The end of the bucket of `expiryMs`. Buckets are aligned, and their widths are `fileSpanMs` times
 * a power of two. So as time passes a bucket only splits, and a long retention needs few of them.
 */
export function bucketEndMs(expiryMs: number, nowMs: number, config: HistoryConfig): number {
  const startOf = (widthMs: number): number => Math.floor(expiryMs / widthMs) * widthMs;
  let widthMs = config.fileSpanMs;
  while (2 * widthMs * BUCKETS_PER_DOUBLING <= startOf(2 * widthMs) - nowMs) widthMs *= 2;
  return startOf(widthMs) + widthMs;
}

/**
 * Each voter merges at a different number of files, so that their merges, and above all the large
 * ones, do not coincide. MP1 holds for any `mergeCount`.
 */
export function staggered(config: HistoryConfig, rank: number): HistoryConfig {
  return { ...config, mergeCount: config.mergeCount + rank };
}

/** The files to merge next, or none. They have at most `bytesMax` together. */
export function chooseMerge<File extends Mergeable>(
  files: readonly File[],
  nowMs: number,
  config: HistoryConfig,
  bytesMax = Number.POSITIVE_INFINITY,
): readonly File[] {
  const backlogs = backlogsOf(files, nowMs, config).toSorted((a, b) => b.length - a.length);
  const isOverLimit = backlogs.flat().length > BACKLOG_MAX;
  for (const backlog of backlogs) {
    if (backlog.length < config.mergeCount && !isOverLimit) break;
    const inputs = longestPrefixThatFits(backlog, bytesMax, config);
    if (inputs.length > 1) return inputs;
  }
  return [];
}

/** The number of files in all backlogs. Above `BACKLOG_MAX`, merges fail or do not keep up. */
export function backlogCount(
  files: readonly Mergeable[],
  nowMs: number,
  config: HistoryConfig,
): number {
  return backlogsOf(files, nowMs, config).flat().length;
}

/** The files that are unlikely to be merged again. */
export function stableFiles<File extends Mergeable>(
  files: readonly File[],
  config: HistoryConfig,
): readonly File[] {
  const newest = files.reduce((max, { entry }) => Math.max(max, entry.number), 0);
  const oldBelow = newest - STABLE_AFTER_MERGES * config.mergeCount;
  return files.filter((file) => isHalfFull(file, config) || file.entry.number < oldBelow);
}

/** Each backlog has no file or at least two, the smallest first. */
function backlogsOf<File extends Mergeable>(
  files: readonly File[],
  nowMs: number,
  config: HistoryConfig,
): readonly (readonly File[])[] {
  const buckets = new Map<number, File[]>();
  for (const file of files) {
    if (isHalfFull(file, config)) continue;
    const endMs = bucketEndMs(file.index.lastExpiryMs, nowMs, config);
    const bucket = buckets.get(endMs) ?? [];
    bucket.push(file);
    buckets.set(endMs, bucket);
  }
  return [...buckets.values()].map((bucket) => {
    bucket.sort((a, b) => fullnessOf(a, config) - fullnessOf(b, config));
    let length = 0;
    let smaller = 0;
    for (const [at, file] of bucket.entries()) {
      if (at > 0 && fullnessOf(file, config) <= GROWTH * smaller) length = at + 1;
      smaller += fullnessOf(file, config);
    }
    return bucket.slice(0, length);
  });
}

/** The longest prefix that fits into one file. Any two files do, because neither is half full. */
function longestPrefixThatFits<File extends Mergeable>(
  files: readonly File[],
  bytesMax: number,
  config: HistoryConfig,
): readonly File[] {
  let share = 0;
  let bytes = 0;
  return files.slice(0, INPUTS_MAX).filter((file) => {
    share += fullnessOf(file, config);
    bytes += file.entry.bytes;
    return share <= 1 && bytes <= bytesMax;
  });
}

function isHalfFull(file: Mergeable, config: HistoryConfig): boolean {
  return fullnessOf(file, config) >= 0.5;
}

/** The file's size as a fraction of the largest allowed. */
function fullnessOf({ entry, index }: Mergeable, config: HistoryConfig): number {
  return Math.max(
    index.transactionCount / config.fileTransactionsMax,
    entry.bytes / config.fileBytesMax,
    index.blockCount / FILE_BLOCKS_MAX,
  );
}
