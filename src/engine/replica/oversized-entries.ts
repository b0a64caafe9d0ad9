// Drops a log entry that is too large to send to a peer. A leader of 0.20 or earlier can have
// written one before it crashed. With the longest log it would win the next election, and crash
// again.
//
// Invariant
//   OE1. Only an entry that cannot be committed is dropped: no peer can have received it or its
//        successors, and every quorum since its index needs a peer.

import type { Logger } from '../../base/ports.ts';
import type { LogIndex } from '../../raft/index.ts';
import type { SegmentedLog } from '../log/index.ts';

/** No release sends or accepts a larger frame between nodes. */
export const ENTRY_BYTES_MAX = 520 * 1024 * 1024;

/** To be called before Raft starts. */
export async function dropOversizedEntry(
  log: SegmentedLog,
  appliedIndex: LogIndex,
  logger: Logger,
): Promise<void> {
  const { nodeId, base, configurations, lastIndex } = log.opened().recovered;
  let index = appliedIndex + 1;
  while (index <= lastIndex && log.entryBytesAt(index) <= ENTRY_BYTES_MAX) index += 1;
  if (index > lastIndex) return;
  const inForce = configurations.findLast((one) => one.index < index) ?? base;
  const needsPeer = [inForce, ...configurations.filter((one) => one.index > index)].every(
    ({ configuration: { voters, outgoing } }) =>
      [...voters, ...outgoing].some((id) => id !== nodeId),
  );
  if (!needsPeer) return;
  logger.warn(
    { index, lastIndex },
    'an uncommitted log entry is too large to replicate, so it is dropped with those after it',
  );
  await new Promise<void>((resolve) => {
    log.append(
      { hardState: undefined, truncateFrom: index, entries: [], recovered: false },
      resolve,
    );
  });
}
