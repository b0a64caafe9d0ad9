// Detects a diverged log by comparing the last entry of a starting node with the leader's log. Raft
// assumes that entries with the same index and term are equal. But nodes whose disks were rolled
// back have forgotten their votes, and can elect a second leader for a term. The entries of the two
// leaders then differ in their timestamps.

import type { Entry, RaftNode } from '../../raft/index.ts';
import type { SegmentedLog } from '../log/index.ts';

export type EntryId = Pick<Entry, 'index' | 'term' | 'timeMs'>;

export interface LeaderLog {
  readonly log: Pick<SegmentedLog, 'termAt' | 'stats' | 'read'>;
  readonly raft: Pick<RaftNode, 'status'>;
}

export function parseEntryId(value: unknown): EntryId | undefined {
  const { index, term, timeMs } = (value ?? {}) as Partial<EntryId>;
  const isValid = typeof index === 'number' && typeof term === 'number';
  return isValid && typeof timeMs === 'number' ? { index, term, timeMs } : undefined;
}

/**
 * True only on proof that another leader of the same term wrote `peerEntry`. Call only on the
 * leader.
 */
export async function isFromOtherLeaderOfSameTerm(
  peerEntry: EntryId,
  { log, raft }: LeaderLog,
): Promise<boolean> {
  const { index, term, timeMs } = peerEntry;
  const status = raft.status();
  // A leader has every entry of its own term.
  if (term === status.term && index > status.lastIndex) return true;
  if (index < log.stats().firstIndex || log.termAt(index) !== term) return false;
  // A read error is ignored here, because the log reports it itself.
  const [localEntry] = await log.read(index, index + 1, 1).catch(() => []);
  return localEntry?.index === index && localEntry.term === term && localEntry.timeMs !== timeMs;
}
