// The endpoints for webhooks and their dead letters (docs/operations/webhooks.md).

import { z } from 'zod';
import { dryRun, type Endpoints, limit, NOTHING, raftIndex, reason } from './endpoint.ts';
import { gid, transactionStatus, transactionType } from './filter.ts';

const DAY_MS = 86_400_000;

const name = z
  .string()
  .regex(/^\w[\w.-]{0,63}$/, 'must be 1 to 64 letters, digits or _ . -, and not begin with . -');
const changing = { reason: reason.optional(), dryRun };
const index = raftIndex.nullable();
const failure = z.object({ atMs: z.int(), reason: z.string() }).nullable();

const webhook = z.object({
  name: z.string(),
  url: z.string().describe('Without its user, password and query.'),
  statuses: z.array(transactionStatus).nullable(),
  types: z.array(transactionType).nullable(),
  gidPrefix: z.string().nullable(),
  attemptsMax: z.int(),
  inflightMax: z.int(),
  eventsMax: z.int(),
  previousExpiresAtMs: z
    .int()
    .nullable()
    .describe('When the previous secret expires, after a rotation.'),
  waiting: z.int(),
  oldestMs: z.int().nullable().describe('Time of the oldest pending event.'),
  delivered: z.int(),
  deadLetters: z.int(),
  dropped: z.int().describe('Events dropped because the queue was full.'),
  lastDroppedMs: z.int().nullable(),
  failing: z.boolean().describe('The circuit breaker is open: the receiver is only probed.'),
  lastFailure: failure,
});

const issued = z.object({
  webhook,
  secret: z.string().nullable().describe('Returned only once. Null for a dry run.'),
  index,
});

const deadLetter = z.object({
  number: z.int(),
  id: z.string().describe('The id of the event, as its receiver sees it.'),
  gid: z.string(),
  type: transactionType,
  status: transactionStatus,
  timeMs: z.int(),
  failure,
});

const settling = {
  input: z.strictObject({
    name,
    numbers: z
      .array(z.int().min(1))
      .min(1)
      .max(1_000)
      .optional()
      .describe('Defaults to the oldest 1,000.'),
    through: z.int().min(0).optional().describe('Highest number to select.'),
    ...changing,
  }),
  answer: z.object({
    count: z.int(),
    left: z.int().describe('Dead letters remaining.'),
    through: z.int(),
    more: z.boolean().describe('To continue, repeat the request with this `through`.'),
    index,
  }),
};

export const WEBHOOK_ENDPOINTS = {
  'GET /v1/webhooks': {
    needs: 'txn:read',
    summary: 'List webhooks and their backlogs.',
    input: NOTHING,
    answer: z.object({ webhooks: z.array(webhook) }),
  },
  'POST /v1/webhooks': {
    needs: 'security:admin',
    summary: 'Add a webhook. It receives future status changes that match all its filters.',
    input: z.strictObject({
      name,
      url: z.string().describe('An http or https URL of at most 2,048 characters.'),
      statuses: z.array(transactionStatus).min(1).max(5).optional(),
      types: z.array(transactionType).min(1).max(5).optional(),
      gidPrefix: gid.optional(),
      attemptsMax: z
        .int()
        .min(1)
        .max(20)
        .default(10)
        .describe('Attempts before an event becomes a dead letter.'),
      inflightMax: z
        .int()
        .min(1)
        .max(512)
        .default(64)
        .describe('Maximum concurrent requests to the receiver.'),
      eventsMax: z
        .int()
        .min(1)
        .max(10_000_000)
        .default(1_000_000)
        .describe('Maximum number of pending events, and of dead letters.'),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/webhooks/{name}/rotate': {
    needs: 'security:admin',
    summary: 'Rotate the signing secret.',
    input: z.strictObject({
      name,
      graceMs: z
        .int()
        .min(0)
        .max(90 * DAY_MS)
        .default(DAY_MS)
        .describe('How long events are also signed with the current secret.'),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/webhooks/{name}/test': {
    needs: 'txn:operate',
    summary: 'Send a webhook.test event from this node.',
    input: z.strictObject({ name, reason: reason.optional() }),
    answer: z.object({ delivered: z.boolean(), problem: z.string().nullable() }),
  },
  'DELETE /v1/webhooks/{name}': {
    needs: 'security:admin',
    summary: 'Remove a webhook, with its pending events and dead letters.',
    input: z.strictObject({ name, ...changing }),
    answer: z.object({ webhook, index }),
  },
  'GET /v1/webhooks/{name}/dead-letters': {
    needs: 'txn:read',
    summary: 'List dead letters, oldest first.',
    input: z.strictObject({
      name,
      from: z.int().min(1).default(1).describe('Start at this number.'),
      limit,
    }),
    answer: z.object({
      deadLetters: z.array(deadLetter),
      next: z
        .int()
        .nullable()
        .describe(
          'The `from` of the next page. A page can be short or empty although more follow.',
        ),
    }),
  },
  'POST /v1/webhooks/{name}/redeliver': {
    needs: 'txn:operate',
    summary: 'Requeue dead letters, with their attempts reset.',
    ...settling,
  },
  'POST /v1/webhooks/{name}/discard': {
    needs: 'txn:operate',
    summary: 'Delete dead letters.',
    ...settling,
  },
} as const satisfies Endpoints;
