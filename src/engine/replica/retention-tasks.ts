// The leader's tasks that delete what has expired.

import type { Admin } from '../operations/index.ts';
import { Retention, type RetentionDeps } from '../scheduler/index.ts';
import type { Store } from '../store/index.ts';
import type { Extension } from './extended-retention.ts';
import { historyTask } from './history-task.ts';
import type { LeaderTask } from './leader-tasks.ts';
import type { ReplicaConfig } from './ports.ts';
import { quotesTask } from './quotes-task.ts';
import { tombstoneTask } from './tombstone-task.ts';

interface Deps extends RetentionDeps {
  readonly store: Store;
  readonly admin: Admin;
  readonly aheadOfWallMs: () => number;
  readonly extension: () => Extension;
}

const QUOTES_INTERVAL_MS_MAX = 600_000;

export function retentionTasks(deps: Deps, replica: ReplicaConfig): readonly LeaderTask[] {
  const { scheduler: config, isHistoryOff = false, vacuumMs, coordinator } = replica;
  const tasks = [{ start: () => new Retention(deps, config) }, tombstoneTask(config)];
  if (!isHistoryOff) tasks.push(historyTask({ ...deps, config }));
  if (vacuumMs === undefined) return tasks;
  const intervalMs = Math.min(QUOTES_INTERVAL_MS_MAX, vacuumMs / 16);
  return [...tasks, quotesTask(deps, Math.max(intervalMs, 2 * coordinator.waitLeaderMs))];
}
