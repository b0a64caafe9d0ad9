// The leader's task that passes the list's problems to the alert manager.

import type { Cancel } from '../../../base/ports.ts';
import type { Condition } from '../../../engine/alerts/index.ts';
import type { LeaderTask, LocalReplica } from '../../../engine/replica/index.ts';
import {
  type AreaReport,
  CHECK_FAILED,
  checkAll,
  isSevere,
  type ProblemSource,
  summaryOf,
} from './source.ts';
import { lastingClusterProblems, unalertedTransactionProblems } from './unalerted.ts';

const INTERVAL_MS = 10_000;

export function problemAlertsTask(
  listed: readonly ProblemSource[],
  replicaOf: () => LocalReplica | undefined,
  pollTimeoutMs: () => number,
): LeaderTask {
  return {
    start({ clock }) {
      const sources = [
        lastingClusterProblems(pollTimeoutMs),
        unalertedTransactionProblems(),
        ...listed,
      ];
      let cancel: Cancel | undefined;
      let isStopped = false;
      const schedule = (): void => {
        if (!isStopped) cancel = clock.after(INTERVAL_MS, () => void report().then(schedule));
      };
      const report = async (): Promise<void> => {
        const replica = replicaOf();
        if (replica === undefined) return;
        const conditions = (await checkAll(sources, replica)).flatMap(conditionsOf);
        const unknownAreas = conditions
          .filter(({ kind }) => kind === CHECK_FAILED)
          .map(({ area }) => area);
        if (!isStopped) replica.alerts?.report(conditions, unknownAreas);
      };
      schedule();
      return {
        stop() {
          isStopped = true;
          cancel?.();
        },
      };
    },
  };
}

/** One for each kind, so that a restore of a thousand schedules opens one alert. */
function conditionsOf({ area, problems }: AreaReport): readonly Condition[] {
  const severe = problems.filter(isSevere);
  return [...new Set(severe.map(({ kind }) => kind))].map((kind) => {
    const own = severe.filter((problem) => problem.kind === kind);
    return {
      area,
      kind,
      count: own.length,
      summary: summaryOf(own),
      gids: own.flatMap(({ gids = [] }) => gids),
    };
  });
}
