// The endpoints for the topics of messages (docs/api.md).

import { z } from 'zod';
import { cursor, dryRun, type Endpoints, limit, nextCursor, reason, text } from './endpoint.ts';

const name = text(256).min(1);
const url = text(4_096).min(1);
const changing = { reason: reason.optional(), dryRun };

const topic = z.object({
  name: z.string(),
  version: z.int(),
  createdMs: z.number(),
  updatedMs: z.number(),
  subscribers: z.array(
    z.object({
      url: z.string().describe('Without payload:read, it has no query and no user.'),
      remark: z.string(),
    }),
  ),
});

const changed = z.object({
  name: z.string(),
  subscribersBefore: z.int(),
  subscribersAfter: z.int(),
  index: z.int().nullable().describe('From this index on it is in effect. A dry run has none.'),
});

export const TOPIC_ENDPOINTS = {
  'GET /v1/topics': {
    summary: 'Lists the topics in the order of their names.',
    input: z.strictObject({ cursor, limit }),
    answer: z.object({ topics: z.array(topic), next: nextCursor }),
  },
  'GET /v1/topics/{name}': {
    summary: 'Shows a topic.',
    input: z.strictObject({ name }),
    answer: topic,
  },
  'POST /v1/topics/{name}/subscribe': {
    summary: 'Adds a subscriber, and creates the topic if there is none.',
    input: z.strictObject({ name, url, remark: text(1_024).default(''), ...changing }),
    answer: changed,
  },
  'POST /v1/topics/{name}/unsubscribe': {
    summary: 'Removes a subscriber. It still gets the messages that were accepted before.',
    input: z.strictObject({ name, url, ...changing }),
    answer: changed,
  },
  'DELETE /v1/topics/{name}': {
    summary: 'Deletes a topic. New messages to it are refused.',
    input: z.strictObject({ name, ...changing }),
    answer: changed,
  },
} as const satisfies Endpoints;
