// The engine's own background tasks, which run while this node is the leader. The tasks of the
// optional features (src/features) start after them.

import type { AlertManager } from '../alerts/index.ts';
import type { Scheduler } from '../scheduler/index.ts';
import { PermitTask, type Targets } from '../targets/index.ts';
import type { LeaderTask } from './leader-tasks.ts';
import { orphanTask } from './orphan-task.ts';
import { resumeTask } from './resume-task.ts';

interface EngineTasksDeps {
  readonly scheduler: Scheduler;
  /** The tasks that delete expired transactions, from LevelDB and from the history files. */
  readonly retention: readonly LeaderTask[];
  readonly targets: Targets;
  readonly alerts: AlertManager | undefined;
}

/**
 * `targets` (the pauses and limits of called services) and `alerts` start after the scheduler,
 * because they read its throttle.
 */
export function engineTasks({
  scheduler,
  retention,
  targets,
  alerts,
}: EngineTasksDeps): readonly LeaderTask[] {
  const permits: LeaderTask = { start: (leader) => new PermitTask(leader, scheduler.throttle) };
  return [
    taskOf(scheduler),
    ...retention,
    taskOf(targets),
    permits,
    orphanTask,
    resumeTask,
    ...(alerts ? [taskOf(alerts)] : []),
  ];
}

/**
 * Wraps a component as a task for one leadership term. The component itself outlives the term,
 * because it also serves requests on followers.
 */
function taskOf(component: Pick<Scheduler, 'becomeLeader' | 'stopLeading'>): LeaderTask {
  return {
    start({ term }) {
      component.becomeLeader(term);
      return { stop: () => component.stopLeading() };
    },
  };
}
