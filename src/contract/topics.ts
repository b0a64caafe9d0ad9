// The endpoints for the topics of messages (docs/reference/api.md).

import { z } from 'zod';
import { cursor, dryRun, type Endpoints, limit, nextCursor, reason, text } from './endpoint.ts';

const name = text(256).min(1);
const url = text(4_096).min(1);
const changeFields = { reason: reason.optional(), dryRun };

const topic = z.object({
  name: z.string(),
  version: z.int(),
  createdMs: z.number(),
  updatedMs: z.number(),
  subscribers: z.array(
    z.object({
      url: z.string().describe('Without payload:read, the query and credentials are removed.'),
      remark: z.string(),
      ref: z.string().optional().describe('Identifies the subscriber until the topic changes.'),
    }),
  ),
});

const changed = z.object({
  name: z.string(),
  subscribersBefore: z.int(),
  subscribersAfter: z.int(),
  index: z
    .int()
    .nullable()
    .describe('The Raft index at which this took effect. Null for a dry run.'),
});

export const TOPIC_ENDPOINTS = {
  'GET /v1/topics': {
    needs: 'txn:read',
    summary: 'List topics by name.',
    input: z.strictObject({ cursor, limit }),
    response: z.object({ topics: z.array(topic), next: nextCursor }),
  },
  'GET /v1/topics/{name}': {
    needs: 'txn:read',
    summary: 'Get a topic.',
    input: z.strictObject({ name }),
    response: topic,
  },
  'POST /v1/topics/{name}/subscribe': {
    needs: 'topic:write',
    summary: 'Add a subscriber, creating the topic if needed.',
    input: z.strictObject({ name, url, remark: text(1_024).default(''), ...changeFields }),
    response: changed,
  },
  'POST /v1/topics/{name}/unsubscribe': {
    needs: 'topic:write',
    summary: 'Remove a subscriber. It still receives messages that were already accepted.',
    input: z.strictObject({
      name,
      url,
      ref: text(40)
        .optional()
        .describe('Chooses among subscribers that are shown with the same URL.'),
      ...changeFields,
    }),
    response: changed,
  },
  'DELETE /v1/topics/{name}': {
    needs: 'topic:write',
    summary: 'Delete a topic. New messages to it are rejected.',
    input: z.strictObject({ name, ...changeFields }),
    response: changed,
  },
} as const satisfies Endpoints;
