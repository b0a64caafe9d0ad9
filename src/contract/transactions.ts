// The endpoints that show transactions (docs/api.md).

import { z } from 'zod';
import { cursor, type Endpoints, limit, nextCursor, reason } from './endpoint.ts';
import { filterFields, gid, transactionStatus, transactionType } from './filter.ts';

const time = z.number();
const rowNumber = z.int().describe('The position of a row in its transaction, from 0.');

export const hold = z
  .enum(['quarantine', 'paused', 'circuit_open'])
  .nullable()
  .describe('Why calls to the target are held back.');

const obstacle = z
  .object({
    row: rowNumber.nullable(),
    branchId: z.string().nullable(),
    op: z.string().nullable(),
    target: z.string().nullable(),
    errorKind: z.string(),
    attemptCount: z.int(),
    nextTryMs: time.nullable(),
    hold,
  })
  .nullable()
  .describe('The first row on which it is stuck. Null means that it is not stuck.');

const summary = z.object({
  gid: z.string(),
  type: transactionType,
  status: transactionStatus,
  protocol: z.enum(['http', 'grpc', 'json-rpc']),
  createdMs: time,
  updatedMs: time,
  finishedMs: time.nullable(),
  rowCounts: z.object({ all: z.int(), succeeded: z.int(), failed: z.int() }),
  attemptCount: z.int().describe('Of the row that was called most often.'),
  obstacle,
});

const explanation = z.object({
  sentence: z.string().describe('It never has words of a participant, or the query of a URL.'),
  cause: z.enum([
    'finished',
    'running',
    'client',
    'delay',
    'failing',
    'not_called',
    'parked',
    'paused',
    'circuit_open',
    'quarantine',
  ]),
  waitsFor: z.string().nullable(),
  untilMs: time.nullable().describe('When something happens next without anybody asking for it.'),
  unblock: z.string().nullable().describe('Null means that nothing needs to be done.'),
});

const attempt = z.object({
  attempt: z.int(),
  term: z.int().describe('Of the leader that called.'),
  atMs: time,
  durationMs: z.number(),
  outcome: z.enum(['success', 'failure', 'ongoing', 'unknown']),
  errorKind: z.string().nullable(),
  answer: z
    .string()
    .nullable()
    .describe('Its first KiB, or what went wrong. It needs payload:read.'),
  nextTryMs: time.nullable(),
});

const row = z.object({
  row: rowNumber,
  branchId: z.string(),
  op: z.string(),
  url: z.string().describe('Without payload:read, it has no query and no user.'),
  target: z.string().nullable(),
  status: z.enum(['prepared', 'succeed', 'failed']),
  awaited: z.boolean().describe('Whether the transaction waits for this call now.'),
  wanted: z.boolean().describe('Whether it was decided that this row must undo something.'),
  after: z.array(rowNumber).describe('The rows that come before it, if they are called at all.'),
  compensates: rowNumber.nullable().describe('The row that it undoes, or in whose place it runs.'),
  createdMs: time,
  finishedMs: time.nullable(),
  nextTryMs: time.nullable(),
  attemptCount: z.int(),
  attempts: z.array(attempt).describe('At most the first two and the last five are kept.'),
  payloadBytes: z.int(),
  payload: z.object({ encoding: z.enum(['utf8', 'base64']), data: z.string() }).nullable(),
});

export const TRANSACTION_ENDPOINTS = {
  'GET /v1/transactions': {
    summary:
      'Lists transactions, the newest first. If gidPrefix may match finished ones, they come in the order of their gids.',
    input: z.strictObject({ ...filterFields, cursor, limit }),
    answer: z.object({
      transactions: z.array(summary),
      next: nextCursor,
      scanned: z.int().describe('How many transactions were looked at for this page.'),
      nowMs: time,
      index: z.int().describe('The events after this index tell what has changed since.'),
    }),
  },
  'GET /v1/transactions/{gid}': {
    summary: 'Shows a transaction with its rows and their attempts.',
    input: z.strictObject({
      gid,
      payloads: z
        .boolean()
        .default(false)
        .describe('Adds the payloads and `data`. This needs payload:read, and is audited.'),
      fromRow: z.int().min(0).default(0).describe('The nextRow of an earlier answer.'),
      reason: reason.optional(),
    }),
    answer: summary.extend({
      explanation,
      concurrent: z.boolean(),
      timeoutMs: z.number().nullable().describe('It counts from the creation.'),
      requestTimeoutMs: z.number(),
      retryIntervalMs: z.number(),
      retryLimit: z.int().nullable(),
      traceId: z.string().optional().describe('Of its trace, if it is recorded.'),
      rollbackReason: z.string().nullable(),
      forced: z
        .object({ by: z.string(), reason: z.string(), notUndone: z.array(z.string()) })
        .nullable(),
      redacted: z.boolean().describe('Whether texts are hidden for lack of payload:read.'),
      data: z
        .object({
          headers: z.record(z.string(), z.string()),
          customData: z.string(),
          result: z.string(),
        })
        .nullable(),
      rows: z.array(row),
      nextRow: rowNumber.nullable().describe('Where the rows go on, if they did not all fit.'),
      nowMs: time,
      index: z.int(),
    }),
  },
  'GET /v1/transactions/{gid}/explanation': {
    summary:
      'Says in one sentence what a transaction waits for, until when, and what would unblock it.',
    input: z.strictObject({ gid }),
    answer: explanation.extend({
      gid: z.string(),
      type: transactionType,
      status: transactionStatus,
      obstacle,
      url: z.string().nullable().describe('Of the call that is stuck, without its user and query.'),
      nowMs: time,
    }),
  },
} as const satisfies Endpoints;
