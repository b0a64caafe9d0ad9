// The routes through which workers poll a queue, for the OpenAPI file (docs/workflow-protocol.md). A
// node validates their requests in server/dtm/http/queue-routes.ts.

import { z } from 'zod';

const object = z.strictObject;
const name = z.string().regex(/^[A-Za-z0-9][\w.:@-]{0,99}$/);
const queue = name.describe('The name of the queue, which is not digits alone.');
const gid = z.string().min(1);
const id = z.string().max(64).describe('Identifies this delivery.');
const workflow = z.string().min(1).max(128);

export const QUEUE_ROUTES = {
  'POST /api/dtmsvr/pollQueue': {
    summary: 'Wait up to 3 s for due workflows and check-backs of a queue.',
    input: object({
      queue,
      worker: z
        .string()
        .regex(/^[\w-]{1,64}$/)
        .describe('A random id of the instance of the worker.'),
      label: z.string().optional().describe('For operators. It is cut at 100 bytes.'),
      seq: z.int().min(0).optional().describe("Counts the worker's polls."),
      workflows: z.array(workflow).max(1_000).optional(),
      barriers: z.array(name).max(100).optional(),
      room: z.int().min(0).optional().describe('How many more items the worker can take.'),
      leaving: z.boolean().optional().describe('Ends the open poll, and removes the worker.'),
    }),
    response: object({
      work: z
        .array(
          z.union([
            object({ id, gid, workflow }),
            object({ id, gid, barrier: name, barrier_age: z.int().optional() }),
          ]),
        )
        .max(256),
    }),
  },
  'POST /api/dtmsvr/answerQueue': {
    summary: 'Answer check-backs, or give workflows back.',
    input: object({
      queue,
      answers: z
        .array(
          object({
            id,
            gid,
            outcome: z.enum(['committed', 'not_committed', 'busy', 'error']),
            detail: z.string().optional(),
          }),
        )
        .max(256),
    }),
    response: object({}),
  },
} as const;
