// The admin API's handler that shows the queues.

import type { ResponseOf } from '../../contract/index.ts';
import { type LiveQueue, lacksWorker } from '../../engine/queues/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { targetOfQueue } from '../../engine/transaction/index.ts';
import { ApiError, type Handlers } from './call.ts';

type QueueView = ResponseOf<'GET /v1/queues'>['queues'][number];

function viewOf(queue: LiveQueue, { targets }: LocalReplica): QueueView {
  const target = targetOfQueue(queue.name);
  if ((targets.recordOf(target)?.pause ?? null) !== null)
    return { target, state: 'paused', ...queue };
  return { target, state: queue.work.some(lacksWorker) ? 'no_worker' : 'healthy', ...queue };
}

export const queueHandlers = {
  'GET /v1/queues': async ({ name }, call) => {
    const queues = await call.read(() => call.replica.queues.live(name));
    if (queues === undefined)
      throw new ApiError('NO_LEADER', 'no leader has said which queues it has; try again');
    return { queues: queues.map((queue) => viewOf(queue, call.replica)) };
  },
} satisfies Partial<Handlers>;
