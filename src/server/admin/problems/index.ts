// The one list of what needs an operator: its endpoint, its alerts and its metric. The leader also
// watches the members' disks here.

import { Gauge } from 'prom-client';
import { systemClock } from '../../../base/system.ts';
import type { LeaderTask } from '../../../engine/replica/index.ts';
import { StaleWhileRevalidate } from '../../metrics/stale-while-revalidate.ts';
import type { Feature, FeatureDeps } from '../feature.ts';
import { PAUSE_PROBLEMS } from '../pauses.ts';
import { problemAlertsTask } from './alerts.ts';
import { ALERT_PROBLEMS } from './deliveries.ts';
import { KEY_PROBLEMS } from './keys.ts';
import { PAYMENT_PROBLEM_SOURCE } from './payments.ts';
import { QUEUE_PROBLEMS } from './queues.ts';
import { problemHandlers } from './routes.ts';
import { CHECK_FAILED, checkAll, type ProblemSource } from './source.ts';
import { WORKFLOW_PROBLEMS } from './workflows.ts';

function problemSourcesOf(features: readonly Feature[]): readonly ProblemSource[] {
  return [
    WORKFLOW_PROBLEMS,
    PAYMENT_PROBLEM_SOURCE,
    PAUSE_PROBLEMS,
    QUEUE_PROBLEMS,
    KEY_PROBLEMS,
    ALERT_PROBLEMS,
    ...features.flatMap(({ problems = [] }) => problems),
  ];
}

function diskQuorumTask(replicaOf: FeatureDeps['replica']): LeaderTask {
  return {
    start() {
      const cancel = replicaOf()?.members.diskQuorum.watch();
      return { stop: () => cancel?.() };
    },
  };
}

export function problemList(
  features: readonly Feature[],
  { registry, replica, settings }: Pick<FeatureDeps, 'registry' | 'replica' | 'settings'>,
): Feature {
  const sources = problemSourcesOf(features);
  const latest = new StaleWhileRevalidate(systemClock, async () => {
    const open = replica();
    return open && (await checkAll(sources, open));
  });
  new Gauge({
    name: 'assent_problems',
    help: 'Entries of the list of problems. Members, transactions and targets have their own metrics.',
    labelNames: ['area', 'kind', 'severity'],
    registers: [registry],
    collect(): void {
      this.reset();
      // So that a healthy node has series too.
      for (const { area } of sources)
        this.set({ area, kind: CHECK_FAILED, severity: 'problem' }, 0);
      for (const { area, problems } of latest.read()?.value ?? [])
        for (const { kind, severity } of problems) this.inc({ area, kind, severity });
    },
  });
  return {
    routes: problemHandlers(sources),
    leaderTasks: [
      problemAlertsTask(sources, replica, () => settings.current.raft.electionTimeoutMs),
      diskQuorumTask(replica),
    ],
  };
}
