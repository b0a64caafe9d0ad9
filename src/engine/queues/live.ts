// What operators see of the leader's queues: workers, backlog and oldest wait.

import { type TargetThrottle, waitsAt } from '../targets/index.ts';
import { queueAddressOf, targetOfQueue } from '../transaction/index.ts';
import type { QueueDispatcher } from './dispatcher.ts';
import type { LiveQueue, LiveWork, LiveWorker } from './types.ts';
import type { Audience } from './wait-list.ts';
import type { Worker } from './worker.ts';

const QUEUES_SHOWN_MAX = 200;
const ROWS_SHOWN_MAX = 20;

/**
 * Work is reported as lacking a worker only after this long. A shorter wait is normal, for example
 * while a worker restarts.
 */
const NO_WORKER_MS = 10_000;

export interface LiveSources {
  readonly dispatcher: QueueDispatcher;
  /** The throttle holds back the work of a queue that is paused or at its limit. */
  readonly throttle: Pick<TargetThrottle, 'queues'>;
}

interface DueWork {
  count: number;
  /** The audience of the oldest item. */
  audience: Audience;
  sinceMs: number;
}

/** The queues with the oldest waits come first. `nowMs` is cluster time. */
export function liveQueuesOf(
  { dispatcher, throttle }: LiveSources,
  nowMs: number,
  onlyName?: string,
): readonly LiveQueue[] {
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
    // A rejected workflow is in its backoff, so it counts as stuck and not as due work.
    for (const { audience, size, first } of queue.lists)
      if (audience.rejectedBy === undefined) count(audience, size, first?.sinceMs ?? nowMs);
  }
  for (const { audience, sinceMs } of dispatcher.assigned) count(audience, 1, sinceMs);
  for (const [target, { waitingCount }] of throttle.queues) {
    const name = waitingCount === 0 ? undefined : queueAddressOf(target)?.queue;
    if (name !== undefined && !due.has(name)) due.set(name, new Map());
  }
  return [...due]
    .filter(([name]) => name === (onlyName ?? name))
    .map(([name, types]) => ({ name, work: [...types.values()].sort(byAge) }))
    .sort((one, other) => byAge(one.work[0], other.work[0]) || (one.name < other.name ? -1 : 1))
    .slice(0, QUEUES_SHOWN_MAX)
    .map(({ name, work }) => {
      const all = [...(dispatcher.queues.get(name)?.workers.values() ?? [])];
      const workers = all.filter(({ poll }) => !poll.isLeaving);
      const shown = work.slice(0, ROWS_SHOWN_MAX).map((one) => liveWorkOf(one, workers, nowMs));
      const target = throttle.queues.get(targetOfQueue(name));
      const [longest] = target === undefined ? [] : waitsAt(target, nowMs);
      const heldBack = target?.waitingCount ?? 0;
      return {
        name,
        workerCount: workers.length,
        backlog: work.reduce((sum, one) => sum + one.count, heldBack),
        oldestWaitMs: Math.max(
          shown[0]?.oldestWaitMs ?? 0,
          heldBack === 0 ? 0 : (longest?.longestMs ?? 0),
        ),
        heldBack,
        work: shown,
        workers: workers.sort(byId).slice(0, ROWS_SHOWN_MAX).map(liveWorkerOf),
      };
    });
}

/** Describes the transaction's wait for a worker. Returns undefined if there is no such wait. */
export function liveWaitOf(
  dispatcher: QueueDispatcher,
  gid: string,
  nowMs: number,
): LiveWork | undefined {
  const waiter = dispatcher.waiterOf(gid);
  if (waiter === undefined || waiter.list.audience.rejectedBy !== undefined) return undefined;
  const { audience, size } = waiter.list;
  const workers = [...(dispatcher.queues.get(audience.queue)?.workers.values() ?? [])];
  return liveWorkOf({ audience, count: size, sinceMs: waiter.sinceMs }, workers, nowMs);
}

export function lacksWorker({ workerCount, oldestWaitMs }: LiveWork): boolean {
  return workerCount === 0 && oldestWaitMs >= NO_WORKER_MS;
}

/** Whether an item waits although a worker that may take it is connected, and no limit applies. */
export function hasWorkForWorkers(dispatcher: QueueDispatcher): boolean {
  return [...dispatcher.queues.values()].some(({ lists, workers }) =>
    lists.some(
      ({ audience }) =>
        !dispatcher.isThrottled(audience) &&
        [...workers.values()].some((one) => one.mayTake(audience) && one.load.mayHost(audience)),
    ),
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
