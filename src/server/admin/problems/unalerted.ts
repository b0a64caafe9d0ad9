// The problems of members and transactions, as the leader's alerts need them. The endpoint shows a
// node's restart at once, and calls that keep failing have an alert for their target already.

import type { Alert } from '../../../engine/admin/index.ts';
import { hasUnfinishedBefore } from '../../../engine/queries/index.ts';
import type { LocalReplica } from '../../../engine/replica/index.ts';
import { clusterHealth } from '../overview.ts';
import { clusterReport, PATIENCE_MS, transactionProblems } from './engine.ts';
import type { ProblemSource, Report } from './source.ts';

/** A node that restarts within this time opens no alert. */
const DEGRADED_MS_MIN = 60_000;
/** Counting reads the unfinished transactions, so it is rarer than the other checks. */
const COUNT_INTERVAL_MS = 60_000;
/**
 * The time limit of one count. No client waits for it, so a large backlog may take several counts.
 */
const COUNT_MS_MAX = 1_500;

function openAlertsOf({ alerts }: LocalReplica): readonly Alert[] {
  return (alerts?.list() ?? []).filter(({ endedMs }) => endedMs === null);
}

export function lastingClusterProblems(timeoutMs: () => number): ProblemSource {
  let sinceMs: number | undefined;
  return {
    area: 'cluster',
    async check(replica) {
      const report = clusterReport((await clusterHealth(replica, timeoutMs())).cluster);
      const nowMs = replica.raft.logTimeNowMs();
      sinceMs = report.problems.length === 0 ? undefined : (sinceMs ?? nowMs);
      // An earlier leader may have opened it.
      const isOpen = openAlertsOf(replica).some(({ area }) => area === 'cluster');
      return isOpen || nowMs - (sinceMs ?? nowMs) >= DEGRADED_MS_MIN ? report : undefined;
    },
  };
}

export function unalertedTransactionProblems(): ProblemSource {
  let last: { readonly report: Report | undefined; readonly atMs: number } | undefined;
  return {
    area: 'transactions',
    async check(replica) {
      const atMs = replica.raft.logTimeNowMs();
      if (last === undefined || atMs - last.atMs >= COUNT_INTERVAL_MS)
        last = { report: await unalertedReport(replica, atMs), atMs };
      return last.report;
    },
  };
}

async function unalertedReport(replica: LocalReplica, nowMs: number): Promise<Report | undefined> {
  // A busy cluster whose transactions end in time pays for no count.
  if (!(await hasUnfinishedBefore(replica.store.reader, nowMs - PATIENCE_MS))) return undefined;
  const report = await transactionProblems(PATIENCE_MS, { timeMsMax: COUNT_MS_MAX }).check(replica);
  const alerts = openAlertsOf(replica).filter(({ area }) => area === undefined);
  const problems = report?.problems.filter(
    ({ subject = '' }) => !alerts.some(({ target }) => target === subject),
  );
  return { message: '', problems: problems ?? [] };
}
