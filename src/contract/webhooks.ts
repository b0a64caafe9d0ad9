// The endpoints for web hooks and their dead letters (docs/operations/webhooks.md).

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
    .describe('When the secret ends that it had before its last rotation.'),
  waiting: z.int(),
  oldestMs: z.int().nullable().describe('The time of the oldest event that waits.'),
  delivered: z.int(),
  deadLetters: z.int(),
  dropped: z.int().describe('Events that are lost, because there was no room for them.'),
  lastDroppedMs: z.int().nullable(),
  failing: z
    .boolean()
    .describe('So many attempts in a row have failed that the receiver is only probed.'),
  lastFailure: failure,
});

const issued = z.object({
  webhook,
  secret: z.string().nullable().describe('It is shown only this once. A dry run has none.'),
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
      .describe('Without them, the oldest are chosen, at most 1,000.'),
    through: z.int().min(0).optional().describe('None with a higher number is chosen.'),
    ...changing,
  }),
  answer: z.object({
    count: z.int(),
    left: z.int().describe('The dead letters that the hook has afterwards.'),
    through: z.int(),
    more: z.boolean().describe('To go on, ask again with this `through`.'),
    index,
  }),
};

export const WEBHOOK_ENDPOINTS = {
  'GET /v1/webhooks': {
    summary: 'Lists the web hooks with their backlogs.',
    input: NOTHING,
    answer: z.object({ webhooks: z.array(webhook) }),
  },
  'POST /v1/webhooks': {
    summary:
      'Adds a web hook. It gets the changes of status from now on that match all its filters.',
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
        .describe('After so many failures, an event is a dead letter.'),
      inflightMax: z
        .int()
        .min(1)
        .max(512)
        .default(64)
        .describe('How many requests the receiver gets at once.'),
      eventsMax: z
        .int()
        .min(1)
        .max(10_000_000)
        .default(1_000_000)
        .describe('How many events can wait, and how many can be dead letters.'),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/webhooks/{name}/rotate': {
    summary: 'Gives a web hook a new secret.',
    input: z.strictObject({
      name,
      graceMs: z
        .int()
        .min(0)
        .max(90 * DAY_MS)
        .default(DAY_MS)
        .describe('How long events are also signed with the present secret.'),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/webhooks/{name}/test': {
    summary: 'Sends one event of the type webhook.test, from the node that is asked.',
    input: z.strictObject({ name, reason: reason.optional() }),
    answer: z.object({ delivered: z.boolean(), problem: z.string().nullable() }),
  },
  'DELETE /v1/webhooks/{name}': {
    summary: 'Removes a web hook, with its waiting events and its dead letters.',
    input: z.strictObject({ name, ...changing }),
    answer: z.object({ webhook, index }),
  },
  'GET /v1/webhooks/{name}/dead-letters': {
    summary: 'Lists the events that were given up, the oldest first.',
    input: z.strictObject({
      name,
      from: z.int().min(1).default(1).describe('The lowest number.'),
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
    summary: 'Gives dead letters all their attempts again.',
    ...settling,
  },
  'POST /v1/webhooks/{name}/discard': { summary: 'Deletes dead letters.', ...settling },
} as const satisfies Endpoints;
