// The endpoints for the cluster overview and the event stream (docs/reference/api.md).

import { z } from 'zod';
import { memberState } from './cluster.ts';
import { heldKey } from './concurrency-keys.ts';
import { type Endpoints, limit, NO_INPUT } from './endpoint.ts';
import { transactionStatus } from './filter.ts';
import { hold } from './transactions.ts';

const ageMs = z.number().describe('Age of the oldest.');
const complete = z
  .boolean()
  .describe('False if there were too many to scan completely, so the counts may be too low.');

const group = z.object({
  target: z.string().nullable(),
  route: z.string().optional().describe('The path of the calls, with * in place of its ids.'),
  errorKind: z.string(),
  hold,
  pausedPath: z.string().optional().describe('The prefix that is paused, if not the whole target.'),
  count: z.int(),
  oldestAgeMs: ageMs,
  attemptsMax: z.int(),
  nextTryMs: z.number().nullable().describe('The earliest scheduled retry.'),
  names: z.array(z.string()).describe('Up to five names of its transactions.'),
  step: z
    .string()
    .nullable()
    .optional()
    .describe('Only in /v1/stuck: the name of the step on which the oldest is stuck.'),
  answer: z
    .string()
    .nullable()
    .optional()
    .describe("Only in /v1/stuck, and with payload:read: the oldest one's last response or error."),
  thrownAt: z
    .string()
    .optional()
    .describe(
      "Only in /v1/stuck, and with payload:read: the first frame of the application's code in the stack trace.",
    ),
  sampleGids: z.array(z.string()).describe('The five oldest.'),
});

const stuck = z.object({
  count: z.int().describe('Each transaction counts once, even if it is in several groups.'),
  oldestAgeMs: ageMs.nullable(),
  groupCount: z.int(),
  groups: z.array(group).describe('The largest first.'),
});

const transactionCounts = z.object({
  begun: z.number(),
  succeeded: z.number(),
  failed: z.number(),
});
const rate = z.number().nullable().describe('The mean per second. Null if it was not counted.');
const index = z.int().describe('Raft index, which is also the event id.');

export const OVERVIEW_ENDPOINTS = {
  'GET /v1/stuck': {
    needs: 'txn:read',
    summary: 'Group stuck transactions by target, route and error kind.',
    input: z.strictObject({ limit }),
    response: stuck.extend({
      blockedKeys: z
        .array(heldKey)
        .optional()
        .describe(
          'The concurrency keys that are kept, or have waiters and the same holder for a minute.',
        ),
      complete,
      nowMs: z.number(),
      index: z.int(),
    }),
  },
  'GET /v1/overview': {
    needs: 'txn:read',
    summary: "Get the cluster's health and activity. Works without a quorum.",
    input: NO_INPUT,
    response: z.object({
      nodeId: z.int(),
      nowMs: z.number(),
      index: z.int(),
      stale: z.boolean().describe('True if no quorum has confirmed this data.'),
      cluster: z.object({
        /** `well` means healthy. */
        health: z.enum(['well', 'degraded', 'unavailable']),
        problems: z.array(z.string()),
        leaderId: z.int().nullable(),
        term: z.int(),
        clusterVersion: z.int(),
        tolerance: z.int().describe('How many more voters can fail.'),
        quarantined: z.boolean(),
        members: z.array(
          z.object({
            id: z.int(),
            role: z.enum(['voter', 'learner']),
            state: memberState,
            appliedIndex: z.int().nullable(),
          }),
        ),
      }),
      retention: z.object({
        oldestMs: z
          .number()
          .nullable()
          .describe(
            'When the oldest transaction of the history has ended. Null if the history is empty.',
          ),
        minMs: z.int().describe('How long a transaction that ends now is certainly kept.'),
        maxMs: z.int().describe('How long it is kept while the nodes have room.'),
      }),
      complete,
      unfinished: z.object({
        count: z.int(),
        prepared: z.int(),
        submitted: z.int(),
        aborting: z.int(),
        oldestAgeMs: ageMs.nullable(),
      }),
      stuck: stuck.describe('With the ten largest groups.'),
      perSecond: transactionCounts.describe('The mean of the last five seconds of the history.'),
      history: z
        .array(transactionCounts.extend({ timeMs: z.int() }))
        .describe('One sample per second for up to two minutes, oldest first.'),
    }),
  },
  'GET /v1/history': {
    needs: 'txn:read',
    summary: "Get the rates and the stuck count over time, from this node's memory.",
    input: z.strictObject({
      spanMs: z.int().min(60_000).max(86_400_000).default(3_600_000).describe('How far back.'),
    }),
    response: z.object({
      nodeId: z.int(),
      nowMs: z.number(),
      sinceMs: z.number().describe('When this node started. It knows nothing earlier.'),
      stepMs: z.int(),
      points: z
        .array(
          z.object({
            timeMs: z.int().describe('The start of its step.'),
            begun: rate,
            succeeded: rate,
            failed: rate,
            stuck: z.int().nullable().describe('The highest sample. Null if there was none.'),
            complete,
          }),
        )
        .describe('At most 360, oldest first.'),
    }),
  },
  'GET /v1/openapi.json': {
    needs: 'status:read',
    summary: 'Get the OpenAPI 3.1 description.',
    input: NO_INPUT,
    response: z.record(z.string(), z.unknown()),
  },
  'GET /v1/events': {
    needs: 'txn:read',
    summary:
      'Stream server-sent events. Each event is named by its kind, and has this JSON as its data.',
    stream: 'text/event-stream',
    input: z.strictObject({
      after: z
        .int()
        .min(0)
        .optional()
        .describe(
          'Start after this index, instead of now. The Last-Event-ID header takes precedence.',
        ),
    }),
    response: z.discriminatedUnion('kind', [
      z.object({
        kind: z.literal('change'),
        index,
        timeMs: z.number(),
        transactions: z.array(
          z.object({
            gid: z.string(),
            status: transactionStatus
              .nullable()
              .describe(
                'Null means that it was deleted. The expiry of the history sends no events.',
              ),
          }),
        ),
        collections: z.array(z.string()).describe('Such as topics, members, settings or audit.'),
      }),
      z
        .object({
          kind: z.literal('cluster'),
          index,
          leaderId: z.int().nullable(),
          term: z.int(),
          voters: z.array(z.int()),
          learners: z.array(z.int()),
        })
        .describe("This node's current view. Sent first, and on every change."),
      z
        .object({ kind: z.literal('resync'), index })
        .describe('Changes were missed: refetch your data.'),
      z.object({ kind: z.literal('heartbeat'), index }),
    ]),
  },
} as const satisfies Endpoints;
