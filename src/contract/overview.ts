// The endpoints that show the whole cluster at a glance, and tell when it changes (docs/api.md).

import { z } from 'zod';
import { memberState } from './cluster.ts';
import { type Endpoints, limit, NOTHING } from './endpoint.ts';
import { transactionStatus } from './filter.ts';
import { hold } from './transactions.ts';

const ageMs = z.number().describe('The time since the oldest of them was created.');
const complete = z
  .boolean()
  .describe('False means that there were too many to look at all, so the counts may be too low.');

const group = z.object({
  target: z.string().nullable(),
  errorKind: z.string(),
  hold,
  count: z.int(),
  oldestAgeMs: ageMs,
  attemptsMax: z.int(),
  nextTryMs: z.number().nullable().describe('The earliest that is planned.'),
  sampleGids: z.array(z.string()).describe('The five oldest.'),
});

const stuck = z.object({
  count: z.int().describe('A transaction counts once here, also if it is in several groups.'),
  oldestAgeMs: ageMs.nullable(),
  groupCount: z.int(),
  groups: z.array(group).describe('The largest first.'),
});

const flow = z.object({ begun: z.number(), succeeded: z.number(), failed: z.number() });
const index = z.int().describe('Of the Raft log. It is also the id of the event.');

export const OVERVIEW_ENDPOINTS = {
  'GET /v1/stuck': {
    summary: 'Groups the transactions that are stuck by target and kind of error.',
    input: z.strictObject({ limit }),
    answer: stuck.extend({ complete, nowMs: z.number(), index: z.int() }),
  },
  'GET /v1/overview': {
    summary: 'Shows how the cluster is, and what it works on. It needs no majority.',
    input: NOTHING,
    answer: z.object({
      nodeId: z.int(),
      nowMs: z.number(),
      index: z.int(),
      stale: z.boolean().describe('True means that no majority has confirmed these figures.'),
      cluster: z.object({
        health: z.enum(['well', 'degraded', 'unavailable']),
        problems: z.array(z.string()),
        leaderId: z.int().nullable(),
        term: z.int(),
        clusterVersion: z.int(),
        tolerance: z.int().describe('How many more voters may fail.'),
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
      complete,
      unfinished: z.object({
        count: z.int(),
        prepared: z.int(),
        submitted: z.int(),
        aborting: z.int(),
        oldestAgeMs: ageMs.nullable(),
      }),
      stuck: stuck.describe('It has the ten largest groups.'),
      perSecond: flow.describe('The mean of the last five seconds of the history.'),
      history: z
        .array(flow.extend({ timeMs: z.int() }))
        .describe(
          'Each whole second of the last two minutes that this node knows, the oldest first.',
        ),
    }),
  },
  'GET /v1/openapi.json': {
    summary: 'Describes all endpoints in OpenAPI 3.1.',
    input: NOTHING,
    answer: z.record(z.string(), z.unknown()),
  },
  'GET /v1/events': {
    summary: 'Sends server-sent events. The name of each is its kind, and its data is this JSON.',
    stream: 'text/event-stream',
    input: z.strictObject({
      after: z
        .int()
        .min(0)
        .optional()
        .describe('Begins behind this index, and not now. The header Last-Event-ID overrides it.'),
    }),
    answer: z.discriminatedUnion('kind', [
      z.object({
        kind: z.literal('change'),
        index,
        timeMs: z.number(),
        transactions: z.array(
          z.object({
            gid: z.string(),
            status: transactionStatus.nullable().describe('Null means that it was deleted.'),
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
        .describe('What this node knows now. It comes first, and whenever it changes.'),
      z
        .object({ kind: z.literal('resync'), index })
        .describe('Changes were missed. Read again what you show.'),
      z.object({ kind: z.literal('heartbeat'), index }),
    ]),
  },
} as const satisfies Endpoints;
