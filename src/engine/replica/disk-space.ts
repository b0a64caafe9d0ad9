// Keeps the Raft log from filling the disk: deletes segments beyond the log's size limit, and frees
// the ballast (a file that reserves space for this case).
//
// Segments and finished transactions can only be deleted after a flush, which writes the applied
// changes from memory (the overlay) to LevelDB. So flushes continue below the configured minimum of
// free space, as long as they fit.

import type { Logger } from '../../base/ports.ts';
import type { LogIndex } from '../../raft/index.ts';
import type { SegmentedLog } from '../log/index.ts';
import type { Store, StoreConfig } from '../store/index.ts';

/**
 * The space to keep for a LevelDB compaction, in write buffers. A compaction merges four buffers
 * with the level below before it deletes any of its inputs.
 */
const COMPACTION_WRITE_BUFFERS = 6;

interface DiskComponents {
  readonly log: SegmentedLog;
  readonly store: Store;
}

/** Undefined if the free space could never be measured. */
export function diskStats(log: SegmentedLog) {
  const { freeBytes } = log;
  if (!Number.isFinite(freeBytes)) return undefined;
  return { freeBytes, logBytes: log.stats().liveBytes, isLow: log.isSpaceLow() };
}

/** An estimate. If a flush meets a full disk after all, the process ends, and nothing is lost. */
export function hasSpaceToFlush(disk: DiskComponents, config: StoreConfig): boolean {
  return bytesLackingToFlush(disk, config) <= 0;
}

function bytesLackingToFlush({ log, store }: DiskComponents, config: StoreConfig): number {
  if (!log.isSpaceLow()) return 0;
  const { overlayBytes, flushingBytes } = store.metrics();
  // A change is written twice: to LevelDB's own log, and then to a table.
  const changesBytes = 2 * (overlayBytes + flushingBytes);
  return changesBytes + COMPACTION_WRITE_BUFFERS * config.writeBufferBytes - log.spareBytes();
}

/** Cleans up after every free-space check, without waiting for a flush that may never come. */
export function manageDiskSpace(
  { log, store }: DiskComponents,
  config: StoreConfig,
  compact: (index: LogIndex) => Promise<unknown>,
  logger: Logger,
): void {
  const freeSpace = async (): Promise<void> => {
    // The flush mark is the log's record of how far the state is on disk. While the state is being
    // rebuilt, the last one still describes the previous state, so no segment may be deleted.
    const isFlushMarkCurrent = (log.marks().flushMark?.appliedIndex ?? 0) <= store.flushedIndex;
    const index = isFlushMarkCurrent ? log.compactionIndex(store.flushedIndex) : undefined;
    if (index !== undefined) {
      await compact(index);
    } else if (store.appliedIndex > store.flushedIndex) {
      // Free the ballast only if that makes room for a flush: the node may need it to start again.
      const lackingBytes = bytesLackingToFlush({ log, store }, config);
      if (lackingBytes > 0 && lackingBytes <= log.ballastBytes) await log.releaseBallast();
    }
  };
  let isFreeing = false;
  log.onSpaceCheck(() => {
    if (isFreeing) return;
    isFreeing = true;
    void freeSpace()
      .catch((error: unknown) => logger.warn({ error: String(error) }, 'no space could be freed'))
      .finally(() => {
        isFreeing = false;
      });
  });
}
