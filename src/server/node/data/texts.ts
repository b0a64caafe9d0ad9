// The output of the `assent-node data` commands, which inspect a cluster's data and restore a
// cluster from it. A restored cluster starts in quarantine: it calls no service until an operator
// releases it.

import {
  type DirectorySource,
  type NewNode,
  type RecordCounts,
  type Source,
  UNCERTAIN_NAME,
} from '../../../engine/backup/index.ts';
import { CLUSTER_VERSION_MAX, clusterVersionOf } from '../../../raft/index.ts';

const GIDS_SHOWN_MAX = 20;

export const QUARANTINE_LINE =
  'It starts in quarantine. docs/operations/restore.md has the next steps.';

export function createdLine({ directory, identity }: NewNode): string {
  return `${directory} now holds node ${identity.nodeId} at ${identity.voters[0]?.address ?? ''}, the only member of the new cluster ${identity.clusterId}.`;
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

function ageText(timeMs: number, nowMs: number): string {
  const seconds = Math.round((nowMs - timeMs) / 1_000);
  return seconds >= 0 ? `${seconds} s ago` : `${-seconds} s ahead of the clock of this machine`;
}

export function positionLines(source: Omit<Source, 'pairs'>, nowMs: number): readonly string[] {
  const { index, term, timeMs, configuration } = source.meta;
  return [
    `cluster       ${source.clusterId}, cluster version ${clusterVersionOf(configuration)}`,
    `node          ${source.nodeId}; the voters are ${configuration.voters.join(', ')}`,
    index === 0
      ? 'last entry    none'
      : `last entry    term ${term}, index ${index}, of ${timeText(timeMs)} (${ageText(timeMs, nowMs)})`,
  ];
}

export function recordCountLines({
  transactionCount,
  unfinishedCount,
  origin,
}: RecordCounts): readonly string[] {
  const counts = `transactions  ${transactionCount}, of which ${unfinishedCount} unfinished`;
  if (origin === undefined) return [counts];
  const state = origin.isQuarantined ? 'in quarantine' : 'released';
  return [counts, `origin        cluster ${origin.clusterId} at index ${origin.index}; ${state}`];
}

export function lossLines(
  source: Source | DirectorySource,
  counts: RecordCounts,
): readonly string[] {
  const lines = possibleLossLines(source, counts);
  if (clusterVersionOf(source.meta.configuration) >= CLUSTER_VERSION_MAX) return lines;
  return [
    ...lines,
    '- The way back to the older release: the old cluster was not finalized, but the new one is.',
  ];
}

/**
 * What the old cluster accepted after the last entry is unknown here, so the loss is described by
 * that entry's time and the rate of transactions before it.
 */
export function possibleLossLines(
  source: Omit<Source, 'pairs'> | Omit<DirectorySource, 'pairs'>,
  counts: Pick<RecordCounts, 'lastMinuteCount' | 'unfinishedCount'>,
): readonly string[] {
  const { index, timeMs } = source.meta;
  const lines = [
    '',
    'What may be lost:',
    `- Everything that the old cluster accepted after index ${index}, which is after ${timeText(timeMs)}.`,
    `  New transactions in the minute before: ${counts.lastMinuteCount}. Expect as many for each minute that it went on.`,
    `- Unfinished transactions, which may have gone on or ended since then: ${counts.unfinishedCount}.`,
  ];
  if (!('storedIndex' in source)) return lines;
  return [
    ...lines,
    `- Entries that are kept, although they may not have been committed: ${index - source.storedIndex}.`,
    `  Transactions that they change: ${source.uncertainGids.length}.`,
    ...uncertainLines(source.uncertainGids),
  ];
}

function uncertainLines(gids: readonly string[]): readonly string[] {
  if (gids.length === 0) return [];
  return [
    '  The old cluster may have decided the opposite for these. Compare each with your services before the release:',
    ...gids.slice(0, GIDS_SHOWN_MAX).map((gid) => `    ${JSON.stringify(gid)}`),
    ...(gids.length > GIDS_SHOWN_MAX ? [`    and ${gids.length - GIDS_SHOWN_MAX} more`] : []),
    `  The recovery writes all of them to the file ${UNCERTAIN_NAME} in node.dataDir.`,
  ];
}
