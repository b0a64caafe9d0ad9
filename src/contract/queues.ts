// The endpoint that shows the queues to operators (docs/reference/queues.md).

import { z } from 'zod';
import { type Endpoints, text } from './endpoint.ts';

const oldestWaitMs = z.number().describe('How long the oldest item has been due.');

const queue = z.object({
  name: z.string(),
  target: z.string().describe('The name under which the queue is paused and limited.'),
  state: z.enum(['healthy', 'paused', 'no_worker']),
  workerCount: z.int(),
  backlog: z.int().describe('Due workflows and check-backs that no worker has taken yet.'),
  oldestWaitMs,
  heldBack: z.int().describe('The part of the backlog that waits for a pause or a limit.'),
  work: z
    .array(
      z.object({
        kind: z.enum(['workflow', 'checkBack']),
        name: z.string().describe('The name of the workflow, or of the barrier.'),
        count: z.int(),
        oldestWaitMs,
        workerCount: z.int().describe('The workers that may take the oldest item.'),
      }),
    )
    .describe('What waits for a worker: up to 20 names, the oldest first.'),
  workers: z
    .array(
      z.object({
        id: z.string(),
        label: z.string().describe('What the worker says of itself, such as its host.'),
        token: z.string(),
        room: z.int().describe('How many more items it could take at its last poll.'),
        workflowCount: z.int(),
        barrierCount: z.int(),
      }),
    )
    .describe('Up to 20 of the workers that have polled in the last 10 s.'),
});

export const QUEUE_ENDPOINTS = {
  'GET /v1/queues': {
    needs: 'txn:read',
    summary:
      'List up to 200 queues that have workers, due work or a pause, the longest wait first.',
    input: z.strictObject({ name: text(100).optional().describe('Only this queue.') }),
    response: z.object({ queues: z.array(queue) }),
  },
} as const satisfies Endpoints;
