// The endpoints for webhooks and their dead letters (docs/reference/webhooks.md).

import { z } from 'zod';
import { dryRun, type Endpoints, limit, NO_INPUT, raftIndex, reason } from './endpoint.ts';
import { gid, transactionStatus, transactionType } from './filter.ts';

const DAY_MS = 86_400_000;

const name = z
  .string()
  .regex(/^\w[\w.-]{0,63}$/, 'must be 1 to 64 letters, digits or _ . -, and not begin with . -');
const changeFields = { reason: reason.optional(), dryRun };
const index = raftIndex.nullable();
const failure = z.object({ atMs: z.int(), reason: z.string() }).nullable();
const url = z.string().describe('An http or https URL of at most 2,048 characters.');
const statuses = z.array(transactionStatus).min(1).max(5);
const types = z.array(transactionType).min(1).max(5);
const upTo = (max: number) => z.int().min(1).max(max);
const attemptsMax = upTo(20).describe('Attempts before an event becomes a dead letter.');
const inflightMax = upTo(512).describe('Maximum concurrent requests to the receiver.');
const eventsMax = upTo(10_000_000).describe(
  'Maximum number of pending events, and of dead letters.',
);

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
  paused: z
    .object({ sinceMs: z.int(), gone: z.boolean().describe('The receiver has answered 410.') })
    .nullable(),
  notBeforeMs: z.int().nullable().describe('The time that the receiver named by Retry-After.'),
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

const deadLetterAction = {
  input: z.strictObject({
    name,
    numbers: z
      .array(z.int().min(1))
      .min(1)
      .max(1_000)
      .optional()
      .describe('Defaults to the oldest 1,000.'),
    through: z.int().min(0).optional().describe('Highest number to select.'),
    ...changeFields,
  }),
  response: z.object({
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
    input: NO_INPUT,
    response: z.object({ webhooks: z.array(webhook) }),
  },
  'POST /v1/webhooks': {
    needs: 'security:admin',
    summary: 'Add a webhook. It receives future status changes that match all its filters.',
    input: z.strictObject({
      name,
      url,
      statuses: statuses.optional(),
      types: types.optional(),
      gidPrefix: gid.optional(),
      attemptsMax: attemptsMax.default(10),
      inflightMax: inflightMax.default(64),
      eventsMax: eventsMax.default(1_000_000),
      ...changeFields,
    }),
    response: issued,
  },
  'POST /v1/webhooks/{name}': {
    needs: 'security:admin',
    summary:
      'Edit a webhook. Fields that are left out stay, and null removes a filter. It keeps its secret, its pending events and its dead letters.',
    input: z.strictObject({
      name,
      url: url.optional(),
      statuses: statuses.nullable().optional(),
      types: types.nullable().optional(),
      gidPrefix: gid.nullable().optional(),
      attemptsMax: attemptsMax.optional(),
      inflightMax: inflightMax.optional(),
      eventsMax: eventsMax.optional(),
      ...changeFields,
    }),
    response: z.object({
      webhook,
      hiddenUrlPart: z
        .enum(['added', 'replaced', 'removed'])
        .optional()
        .describe("What happens to the URL's user, password and query, which are never shown."),
      index,
    }),
  },
  'POST /v1/webhooks/{name}/pause': {
    needs: 'txn:operate',
    summary: 'Stop sending. Events are still collected.',
    input: z.strictObject({ name, ...changeFields }),
    response: z.object({ webhook, index }),
  },
  'POST /v1/webhooks/{name}/resume': {
    needs: 'txn:operate',
    summary: 'End a pause and any backoff, and send the pending events.',
    input: z.strictObject({ name, ...changeFields }),
    response: z.object({ webhook, index }),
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
      ...changeFields,
    }),
    response: issued,
  },
  'POST /v1/webhooks/{name}/test': {
    needs: 'txn:operate',
    summary: 'Send a webhook.test event from this node.',
    input: z.strictObject({ name, reason: reason.optional() }),
    response: z.object({ delivered: z.boolean(), problem: z.string().nullable() }),
  },
  'DELETE /v1/webhooks/{name}': {
    needs: 'security:admin',
    summary: 'Remove a webhook, with its pending events and dead letters.',
    input: z.strictObject({ name, ...changeFields }),
    response: z.object({ webhook, index }),
  },
  'GET /v1/webhooks/{name}/dead-letters': {
    needs: 'txn:read',
    summary: 'List dead letters, oldest first.',
    input: z.strictObject({
      name,
      from: z.int().min(1).default(1).describe('Start at this number.'),
      limit,
    }),
    response: z.object({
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
    ...deadLetterAction,
  },
  'POST /v1/webhooks/{name}/discard': {
    needs: 'txn:operate',
    summary: 'Delete dead letters.',
    ...deadLetterAction,
  },
} as const satisfies Endpoints;
