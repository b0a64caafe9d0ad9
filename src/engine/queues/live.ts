// What operators see of the leader's queues: workers, backlog and oldest wait.

import type { QueueDispatcher } from './dispatcher.ts';
import type { LiveQueue, LiveWork, LiveWorker } from './types.ts';
import type { Audience } from './wait-list.ts';
import type { Worker } from './worker.ts';

export const QUEUES_SHOWN_MAX = 200;
const ROWS_SHOWN_MAX = 20;

interface DueWork {
  count: number;
  /** The oldest item's. */
  audience: Audience;
  sinceMs: number;
}

/** The queues with the oldest waits come first. `nowMs` is cluster time. */
export function liveQueuesOf(dispatcher: QueueDispatcher, nowMs: number): readonly LiveQueue[] {
  const due = new Map<string, Map<string, DueWork>>();
  const count = (audience: Audience, size: number, sinceMs: number): void => {
    const types = due.get(audience.queue) ?? new Map<string, DueWork>();
    const key = `${audience.kind} ${audience.name}`;
    const work = types.get(key) ?? { count: 0, audience, sinceMs };
    work.count += size;
    if (sinceMs < work.sinceMs) Object.assign(work, { audience, sinceMs });
    due.set(audience.queue, types.set(key, work));
  };
  for (const queue of dispatcher.queues.values()) {
    due.set(queue.name, new Map());
    for (const { audience, size, first } of queue.lists)
      count(audience, size, first?.sinceMs ?? nowMs);
  }
  for (const { audience, sinceMs } of dispatcher.assigned) count(audience, 1, sinceMs);
  return [...due]
    .map(([name, types]) => ({ name, work: [...types.values()].sort(byAge) }))
    .sort((one, other) => byAge(one.work[0], other.work[0]) || (one.name < other.name ? -1 : 1))
    .slice(0, QUEUES_SHOWN_MAX)
    .map(({ name, work }) => {
      const all = [...(dispatcher.queues.get(name)?.workers.values() ?? [])];
      const workers = all.filter(({ poll }) => !poll.isLeaving);
      const shown = work.slice(0, ROWS_SHOWN_MAX).map((one) => liveWorkOf(one, workers, nowMs));
      return {
        name,
        workerCount: workers.length,
        backlog: work.reduce((sum, one) => sum + one.count, 0),
        oldestWaitMs: shown[0]?.oldestWaitMs ?? 0,
        work: shown,
        workers: workers.sort(byId).slice(0, ROWS_SHOWN_MAX).map(liveWorkerOf),
      };
    });
}

/** Whether an item waits although a worker that may take it is connected. */
export function hasWorkForWorkers({ queues }: QueueDispatcher): boolean {
  return [...queues.values()].some(({ lists, workers }) =>
    lists.some(({ audience }) => [...workers.values()].some((one) => one.mayTake(audience))),
  );
}

function byAge(one: DueWork | undefined, other: DueWork | undefined): number {
  return (one?.sinceMs ?? Number.MAX_SAFE_INTEGER) - (other?.sinceMs ?? Number.MAX_SAFE_INTEGER);
}

function byId(one: Worker, other: Worker): number {
  return one.poll.worker < other.poll.worker ? -1 : 1;
}

function liveWorkOf(work: DueWork, workers: readonly Worker[], nowMs: number): LiveWork {
  const { audience, count, sinceMs } = work;
  return {
    kind: audience.kind,
    name: audience.name,
    count,
    oldestWaitMs: Math.max(0, Math.round(nowMs - sinceMs)),
    workerCount: workers.filter((worker) => worker.mayTake(audience)).length,
  };
}

function liveWorkerOf({ poll, token }: Worker): LiveWorker {
  const { worker: id, label, room, workflows, barriers } = poll;
  return { id, label, token, room, workflowCount: workflows.length, barrierCount: barriers.length };
}
