// The endpoints that show transactions (docs/reference/api.md).
//
// Terms: docs/reference/glossary.md. `quarantine` is the state of a cluster restored from a backup, which
// calls no service until an operator releases it. `parked` means suspended, after a retry limit or
// an internal error.

import { z } from 'zod';
import { effects, untakenSignals } from './effects.ts';
import { cursor, type Endpoints, limit, nextCursor, reason } from './endpoint.ts';
import {
  failureKind,
  filterFields,
  gid,
  shownStatus,
  transactionStatus,
  transactionType,
} from './filter.ts';
import { recap, rowState, timelineStep } from './timeline.ts';

const time = z.number();
const rowNumber = z.int().describe('The position of a row in its transaction, from 0.');

export const hold = z
  .enum(['quarantine', 'paused', 'circuit_open'])
  .nullable()
  .describe('Why calls to the target are being held.');

const stringMap = z.record(z.string(), z.string());
const stepName = z
  .string()
  .nullable()
  .describe(
    'The name of its step, in a saga or a message. In a typed workflow, null means the branch id.',
  );
const nameFields = {
  name: z.string().nullable().describe('The name that its client gave it, or that of a workflow.'),
  labels: stringMap,
};

/** The call that blocks a transaction. */
const obstacle = z
  .object({
    row: rowNumber.nullable(),
    branchId: z.string().nullable(),
    stepName,
    op: z.string().nullable(),
    target: z.string().nullable(),
    errorKind: z.string(),
    attemptCount: z.int(),
    nextTryMs: time.nullable(),
    hold,
    pausedPath: z
      .string()
      .optional()
      .describe('The prefix that is paused, if not the whole target.'),
  })
  .nullable()
  .describe('The first row on which it is stuck. Null means that it is not stuck.');

const activity = {
  activity: z
    .enum(['running', 'sleeping', 'waiting'])
    .optional()
    .describe('What a typed workflow is doing. Absent in a rollback, and after its end.'),
  waitingOn: z
    .enum(['signal', 'child', 'parent', 'key', 'provider', 'pause'])
    .optional()
    .describe(
      'Present while a typed workflow is waiting, or a rule has paused any transaction. A child that has returned waits for its parent.',
    ),
  cancelled: z
    .literal(true)
    .optional()
    .describe('This typed workflow was cancelled. Its status is aborting or failed.'),
};

const standing = {
  shownStatus: shownStatus.describe('For a typed workflow, this says more than `status`.'),
  ...activity,
  outcome: z
    .enum(['none', 'unknown'])
    .optional()
    .describe('If it has failed. `none`: nothing of it remains.'),
  failure: z
    .object({
      kind: failureKind.describe(
        '`failed`: by its program. `cancelled` includes an abort, and `stopped` is a force stop.',
      ),
      step: z.string().optional().describe('The step that was refused, or is exhausted.'),
      reason: z.string().nullable().describe('Its first 256 bytes. Needs payload:read.'),
    })
    .optional()
    .describe('Why it is rolling back or has failed.'),
};

const summary = z.object({
  gid: z.string(),
  ...nameFields,
  type: transactionType,
  status: transactionStatus,
  ...standing,
  pendingRollback: z
    .enum(['cancellation', 'timeout', 'retry_limit', 'parent'])
    .optional()
    .describe(
      'This has asked for a rollback, which waits because a pivot has succeeded or may have.',
    ),
  parentGid: z.string().optional().describe('The workflow that started this one as a child.'),
  run: z.int().optional().describe('Counts the runs of a workflow that has continued as new.'),
  runOf: z.string().optional().describe('This is an earlier run of the workflow with that gid.'),
  restartOf: z
    .string()
    .optional()
    .describe('The first gid of a workflow that was restarted as this.'),
  restartedAs: z.string().optional().describe('The successor, if an operator has restarted it.'),
  concurrencyKey: z.string().optional(),
  queued: z
    .literal(true)
    .optional()
    .describe('It has not got its concurrency key, so no step has run.'),
  protocol: z.enum(['http', 'grpc', 'json-rpc']),
  createdMs: time,
  updatedMs: time,
  finishedMs: time.nullable(),
  rowCounts: z.object({ all: z.int(), succeeded: z.int(), failed: z.int() }),
  attemptCount: z.int().describe('The highest attempt count of any row.'),
  obstacle,
});

const explanation = z.object({
  sentence: z.string().describe("Never contains a service's response or a URL query."),
  cause: z.enum([
    'finished',
    'running',
    'client',
    'delay',
    'provider',
    'concurrency_key',
    'schedule',
    'failing',
    'not_called',
    'parked',
    'paused',
    'circuit_open',
    'quarantine',
  ]),
  waitsFor: z.string().nullable(),
  untilMs: time.nullable().describe('Time of the next scheduled action.'),
  unblock: z.string().nullable().describe('Null means that nothing needs to be done.'),
});

const attempt = z.object({
  attempt: z.int(),
  term: z.int().describe('Term of the leader that made the call.'),
  atMs: time,
  durationMs: z.number(),
  outcome: z.enum(['success', 'failure', 'ongoing', 'unknown']),
  errorKind: z.string().nullable(),
  answer: z
    .string()
    .nullable()
    .describe('The first KiB of the response, or the error. Needs payload:read.'),
  stack: z
    .string()
    .optional()
    .describe(
      "The stack trace of a row's last exception in a typed workflow, one frame per line. Needs payload:read.",
    ),
  nextTryMs: time.nullable(),
});

const row = z.object({
  row: rowNumber,
  branchId: z.string(),
  stepName,
  op: z.string(),
  url: z.string().describe('Without payload:read, the query and credentials are removed.'),
  target: z.string().nullable(),
  status: z.enum(['prepared', 'succeed', 'failed']),
  state: rowState.describe('What has become of this call. Show this, and not `status`.'),
  step: timelineStep.optional(),
  awaited: z
    .boolean()
    .describe('Whether the transaction waits for this call, sleep, signal or child now.'),
  wanted: z.boolean().describe('Whether this compensation has been decided.'),
  stepState: z
    .enum(['never_sent', 'in_doubt', 'refused', 'done', 'compensated'])
    .optional()
    .describe("For a step's action: what the step has done."),
  pivot: z.boolean().optional().describe('The step cannot be undone.'),
  committed: z
    .literal(true)
    .optional()
    .describe(
      'A commit point has made this step final. Of a child that was rolled back, some steps stand.',
    ),
  exhausted: z.literal(true).optional().describe('This optional step has used up its attempts.'),
  cleanup: z.literal(true).optional().describe('This compensation has no step (flow.onRollback).'),
  inherited: z.literal(true).optional().describe('An earlier run left this row unfinished.'),
  childGid: z.string().optional().describe('Of a `child` or `join` row.'),
  after: z.array(rowNumber).describe('The rows that come before it, if they are called at all.'),
  compensates: rowNumber.nullable().describe('The row that it undoes, or in whose place it runs.'),
  createdMs: time,
  finishedMs: time.nullable(),
  nextTryMs: time.nullable(),
  untilMs: time.optional().describe('When a sleep ends, or a wait for a signal times out.'),
  attemptCount: z.int(),
  attempts: z.array(attempt).describe('The first two and the last five are kept.'),
  payloadBytes: z.int(),
  payload: z.object({ encoding: z.enum(['utf8', 'base64']), data: z.string() }).nullable(),
  headers: stringMap.optional().describe("The step's own headers. Shown with the payloads."),
  inputs: stringMap.optional().describe('Fields that are added to the payload, and their sources.'),
  idempotencyKey: z.string().optional().describe('Present if the step has `idempotency`.'),
  payment: z
    .object({
      ids: z.array(z.string()),
      pending: z.boolean().describe('The provider has yet to decide.'),
    })
    .optional()
    .describe("The provider's ids of the payment, if the call has `follow`."),
  needsResponse: z
    .literal(true)
    .optional()
    .describe(
      'Other calls or a workflow use its response, so resolve-branch needs one for a success.',
    ),
  values: stringMap
    .optional()
    .describe('What other calls take from its response, by JSON Pointer. Shown with the payloads.'),
});

export const TRANSACTION_ENDPOINTS = {
  'GET /v1/transactions': {
    needs: 'txn:read',
    summary:
      'List transactions, newest first. If gidPrefix can match finished ones, they are sorted by gid.',
    input: z.strictObject({ ...filterFields, cursor, limit }),
    response: z.object({
      transactions: z.array(summary),
      next: nextCursor,
      scanned: z.int().describe('Transactions scanned for this page.'),
      nowMs: time,
      index: z.int().describe('Events after this index report later changes.'),
    }),
  },
  'GET /v1/count': {
    needs: 'txn:read',
    summary: 'Count the transactions that match a filter.',
    input: z.strictObject(filterFields),
    response: z.object({
      count: z.int(),
      complete: z.boolean().describe('False if there were too many to scan, so more may match.'),
    }),
  },
  'GET /v1/transactions/{gid}': {
    needs: 'txn:read',
    summary: 'Get a transaction with its rows and attempts.',
    input: z.strictObject({
      gid,
      payloads: z
        .boolean()
        .default(false)
        .describe('Include the payloads and `data`. Needs payload:read, and is audited.'),
      fromRow: z.int().min(0).default(0).describe('The nextRow of an earlier response.'),
      reason: reason.optional(),
    }),
    response: summary.extend({
      explanation,
      recap,
      concurrent: z.boolean(),
      timeoutMs: z.number().nullable().describe('Measured from creation.'),
      requestTimeoutMs: z
        .number()
        .describe("Of the cluster's calls. The steps of a typed workflow have their own."),
      retryIntervalMs: z.number(),
      retryLimit: z.int().nullable(),
      traceId: z.string().optional().describe('Trace id, if the transaction is sampled.'),
      rollbackReason: z.string().nullable(),
      effects: z
        .array(
          effects.element.extend({
            stepName: z.string().optional().describe('If `step` is the branch id of a named step.'),
          }),
        )
        .optional()
        .describe(effects.description ?? ''),
      untakenSignals: untakenSignals.optional(),
      forced: z
        .object({ by: z.string(), reason: z.string(), notUndone: z.array(z.string()) })
        .nullable(),
      redacted: z.boolean().describe('Whether texts are hidden for lack of payload:read.'),
      data: z
        .object({
          headers: z.record(z.string(), z.string()),
          customData: z.string(),
          result: z.string().describe('Of a workflow, in base64.'),
          inputText: z.string().optional().describe('The input of a workflow, if it is text.'),
          resultText: z.string().optional().describe('`result` decoded, if it is text.'),
        })
        .nullable(),
      progress: z
        .object({
          version: z.int(),
          updatedMs: time,
          data: z.string().nullable().describe('JSON text. Shown with the payloads.'),
        })
        .optional()
        .describe('What a typed workflow has published last.'),
      keyHolder: z.string().optional().describe('The gid that holds its concurrency key now.'),
      earlierRuns: z
        .array(z.object({ run: z.int(), gid: z.string() }))
        .optional()
        .describe('The last ten, newest first. Each is deleted when its retention ends.'),
      awaitedChildren: z
        .array(
          z.object({
            gid: z.string(),
            status: transactionStatus,
            ...activity,
            stuckGid: z
              .string()
              .optional()
              .describe('The child, or a workflow below it, that is stuck. 50 of those are read.'),
          }),
        )
        .optional()
        .describe('The first 50 children in these rows that the workflow waits for.'),
      rows: z.array(row),
      nextRow: rowNumber
        .nullable()
        .describe('The first row of the next page, if not all rows fit.'),
      nowMs: time,
      index: z.int(),
    }),
  },
  'GET /v1/transactions/{gid}/explanation': {
    needs: 'txn:read',
    summary: 'Explain what a transaction is waiting for, and what would unblock it.',
    input: z.strictObject({ gid }),
    response: explanation.extend({
      gid: z.string(),
      ...nameFields,
      type: transactionType,
      status: transactionStatus,
      ...standing,
      obstacle,
      url: z.string().nullable().describe('URL of the stuck call, without credentials and query.'),
      idempotencyKey: z.string().optional().describe('The key of the stuck call, if it has one.'),
      nowMs: time,
    }),
  },
} as const satisfies Endpoints;
