// The routes through which workers poll a queue (docs/workflow-protocol.md).

import { z } from 'zod';
import {
  count,
  fields,
  flag,
  gid,
  list,
  matching,
  object,
  runId,
  string,
  stringOfBytes,
} from './workflow-fields.ts';

export const WORK_PER_POLL_MAX = 256;
const WORKFLOWS_PER_WORKER_MAX = 1_000;
/** An SDK has up to 100 barriers, each with a database id and a name. */
const BARRIERS_PER_WORKER_MAX = 200;

const NAME_RULE = 'a letter or digit, then at most 99 letters, digits and _ . : @ -';
const name = matching(/^[A-Za-z0-9][\w.:@-]{0,99}$/, NAME_RULE);
const queue = name
  .refine((text) => /\D/.test(text), 'must not be digits alone')
  .describe('The name of the queue, which is not digits alone.');
const id = stringOfBytes(64).describe('Identifies this delivery.');
const workflow = z.string('must be a name of 1 to 128 characters').min(1).max(128);

const answerOutcome = z.enum(['committed', 'not_committed', 'busy', 'error']);
export type AnswerOutcome = z.output<typeof answerOutcome>;

export const QUEUE_ROUTES = {
  'POST /api/dtmsvr/pollQueue': {
    summary: 'Wait up to 3 s for due workflows and check-backs of a queue.',
    input: fields({
      queue,
      worker: runId.describe('A random id of the instance of the worker.'),
      label: string.optional().describe('For operators. It is cut at 100 bytes.'),
      seq: count.optional().describe("Counts the worker's polls."),
      workflows: list(workflow, WORKFLOWS_PER_WORKER_MAX).optional(),
      barriers: list(name, BARRIERS_PER_WORKER_MAX).optional(),
      room: count.optional().describe('How many more items the worker can take.'),
      leaving: flag.describe('Ends the open poll, and removes the worker.'),
    }),
    response: object({
      work: list(
        z.union([
          object({ id, gid, workflow }),
          object({ id, gid, barrier: name, barrier_age: z.int().optional() }),
        ]),
        WORK_PER_POLL_MAX,
      ),
    }),
  },
  'POST /api/dtmsvr/answerQueue': {
    summary: 'Answer check-backs, or give workflows back.',
    input: fields({
      queue,
      answers: list(
        fields({ id: id.optional(), gid, outcome: answerOutcome, detail: string.optional() }),
        WORK_PER_POLL_MAX,
      ).optional(),
    }),
    response: object({}),
  },
} as const;
