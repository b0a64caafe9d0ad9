// assent queue: the workers of a queue, and the work that waits for them.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import { text } from '../parameters.ts';
import { durationText, operand, pluralize } from '../text.ts';
import type { View } from '../view.ts';

type Queue = ResponseOf<'GET /v1/queues'>['queues'][number];

function queuesTable(queues: readonly Queue[], view: View): string[] {
  return view.table(queues, {
    queue: ({ name }) => name,
    state: ({ state }) => view.state(state),
    workers: ({ workerCount }) => workerCount,
    backlog: ({ backlog }) => backlog,
    'oldest wait': ({ backlog, oldestWaitMs }) =>
      backlog === 0 ? '-' : durationText(oldestWaitMs),
  });
}

function showQueue(queue: Queue, view: View): ReturnType<View['section']> {
  const { target, heldBack, work, workers, workerCount } = queue;
  return [
    queuesTable([queue], view),
    heldBack > 0 && `${pluralize(heldBack, 'item')} of the backlog: held by a pause or a limit.`,
    view.section(
      view.table(work, {
        waiting: ({ kind }) => (kind === 'workflow' ? 'workflow' : 'check-back of barrier'),
        name: ({ name }) => name,
        count: ({ count }) => count,
        'oldest wait': ({ oldestWaitMs }) => durationText(oldestWaitMs),
        workers: (one) => one.workerCount,
      }),
    ),
    view.section(
      view.table(workers, {
        worker: ({ id, label }) => label || id,
        token: ({ token }) => token,
        room: ({ room }) => room,
        workflows: ({ workflowCount }) => workflowCount,
        barriers: ({ barrierCount }) => barrierCount,
      }),
    ),
    workerCount > workers.length && `and ${pluralize(workerCount - workers.length, 'more worker')}`,
    view.next({ 'Its pause and its limits': `target show ${operand(target)}` }),
  ];
}

export const QUEUE_COMMANDS = [
  command({
    name: 'queue list',
    summary: 'List the queues, with their workers, their backlog and their oldest wait.',
    prints: ['GET /v1/queues'],
    run: (_input, { cluster }) => cluster.call('GET /v1/queues', {}),
    show: ({ queues }, view) => [
      queues.length === 0 && 'No queue has a worker or due work.',
      queuesTable(queues, view),
      view.next({ 'Show one': queues[0] && `queue show ${operand(queues[0].name)}` }),
    ],
  }),
  command({
    name: 'queue show',
    summary: 'Show the workers of a queue, and the workflows and check-backs that wait for them.',
    details: 'To pause or limit the queue, name the target queue:NAME to "assent target".',
    example: 'shop',
    args: { name: text('name', 'Name of the queue.') },
    prints: ['GET /v1/queues'],
    async run({ name }, { cluster }) {
      const found = await cluster.call('GET /v1/queues', { name });
      if (found.queues.length > 0) return found;
      throw new Failure(
        'notFound',
        'NO_SUCH_THING',
        `the queue ${name} has neither a worker nor due work`,
      );
    },
    show: ({ queues }, view) => queues.map((queue) => showQueue(queue, view)),
  }),
];
