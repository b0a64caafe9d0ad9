// The engine's own leader tasks. Those of features start after them.

import type { AlertManager } from '../alerts/index.ts';
import type { Scheduler } from '../scheduler/index.ts';
import { PermitTask, type Targets } from '../targets/index.ts';
import type { LeaderTask } from './leader-tasks.ts';

interface EngineTasksDeps {
  readonly scheduler: Scheduler;
  /** The retention tasks of the live state and of the history. */
  readonly retention: readonly LeaderTask[];
  readonly targets: Targets;
  readonly alerts: AlertManager | undefined;
}

/** Targets and alerts start after the scheduler, because they read its throttle. */
export function engineTasks({
  scheduler,
  retention,
  targets,
  alerts,
}: EngineTasksDeps): readonly LeaderTask[] {
  const permits: LeaderTask = { start: (leader) => new PermitTask(leader) };
  return [
    taskOf(scheduler),
    ...retention,
    taskOf(targets),
    permits,
    ...(alerts ? [taskOf(alerts)] : []),
  ];
}

/** Adapts a component that outlives terms, because it also serves requests on followers. */
function taskOf(part: Pick<Scheduler, 'becomeLeader' | 'stopLeading'>): LeaderTask {
  return {
    start({ term }) {
      part.becomeLeader(term);
      return { stop: () => part.stopLeading() };
    },
  };
}
