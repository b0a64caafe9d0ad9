// What the commands of `assent-node data` say about a backup or a data directory.

import type { Census, Source, Survivor } from '../../engine/index.ts';
import { clusterVersionOf } from '../../raft/index.ts';

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

function ageText(timeMs: number, nowMs: number): string {
  const seconds = Math.round((nowMs - timeMs) / 1_000);
  return seconds >= 0 ? `${seconds} s ago` : `${-seconds} s ahead of the clock of this machine`;
}

export function positionLines(source: Source, nowMs: number): readonly string[] {
  const { index, term, timeMs, configuration } = source.meta;
  return [
    `cluster       ${source.clusterId}, cluster version ${clusterVersionOf(configuration)}`,
    `node          ${source.nodeId}; the voters are ${configuration.voters.join(', ')}`,
    index === 0
      ? 'last entry    none'
      : `last entry    term ${term}, index ${index}, of ${timeText(timeMs)} (${ageText(timeMs, nowMs)})`,
  ];
}

export function censusLines({
  transactionCount,
  unfinishedCount,
  origin,
}: Census): readonly string[] {
  const counts = `transactions  ${transactionCount}, of which ${unfinishedCount} unfinished`;
  if (origin === undefined) return [counts];
  const state = origin.isQuarantined ? 'in quarantine' : 'released';
  return [counts, `origin        cluster ${origin.clusterId} at index ${origin.index}; ${state}`];
}

/** What came after the last entry cannot be known here. So it is given as a time and a rate. */
export function lossLines(source: Source | Survivor, census: Census): readonly string[] {
  const { index, timeMs } = source.meta;
  const lines = [
    '',
    'What may be lost:',
    `- Everything that the old cluster accepted after index ${index}, which is after ${timeText(timeMs)}.`,
    `  New transactions in the minute before: ${census.lastMinuteCount}. Expect as many for each minute that it went on.`,
    `- Unfinished transactions, which may have gone on or ended since then: ${census.unfinishedCount}.`,
  ];
  if (!('storedIndex' in source)) return lines;
  return [
    ...lines,
    `- Entries that are kept, although they may not have been committed: ${index - source.storedIndex}.`,
    `  Transactions that they change: ${source.changedCount}.`,
  ];
}
