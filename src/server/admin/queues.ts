// The admin API's handler that shows the queues.

import type { ResponseOf } from '../../contract/index.ts';
import { type LiveQueue, lacksWorker } from '../../engine/queues/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { queueAddressOf, targetOfQueue } from '../../engine/transaction/index.ts';
import { ApiError, type Handlers } from './call.ts';

type QueueView = ResponseOf<'GET /v1/queues'>['queues'][number];

const QUEUES_MAX = 200;
const EMPTY: Omit<LiveQueue, 'name'> = {
  workerCount: 0,
  backlog: 0,
  oldestWaitMs: 0,
  heldBack: 0,
  work: [],
  workers: [],
};

/** No worker polls the queue, or none that may take some of its work. */
export function needsWorker({ workerCount, work }: LiveQueue): boolean {
  return workerCount === 0 || work.some(lacksWorker);
}

function viewOf(queue: LiveQueue, { targets }: LocalReplica): QueueView {
  const target = targetOfQueue(queue.name);
  if ((targets.recordOf(target)?.pause ?? null) !== null)
    return { target, state: 'paused', ...queue };
  return { target, state: needsWorker(queue) ? 'no_worker' : 'healthy', ...queue };
}

/** A pause also holds later work back, so its queue is listed without workers and work. */
function pausedNames({ targets }: LocalReplica): readonly string[] {
  return [...targets.records().values()]
    .flatMap(({ target, pause }) => (pause === null ? [] : (queueAddressOf(target)?.queue ?? [])))
    .sort();
}

export const queueHandlers = {
  'GET /v1/queues': async ({ name: onlyName }, call) => {
    const live = await call.read(() => call.replica.queues.live(onlyName));
    if (live === undefined)
      throw new ApiError('NO_LEADER', 'no leader has said which queues it has; try again');
    const idle = pausedNames(call.replica)
      .filter((name) => name === (onlyName ?? name) && !live.some((one) => one.name === name))
      .map((name) => ({ name, ...EMPTY }));
    const queues = [...live, ...idle].slice(0, QUEUES_MAX);
    return { queues: queues.map((queue) => viewOf(queue, call.replica)) };
  },
} satisfies Partial<Handlers>;
