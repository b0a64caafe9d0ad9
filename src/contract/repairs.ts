// The endpoints that repair one transaction (docs/reference/repair.md).
//
// Terms: docs/reference/glossary.md. After a restore from a backup or a recovery from a surviving node, each
// unfinished transaction waits until an operator releases it, because the old cluster may have
// advanced it.

import { z } from 'zod';
import { dryRun, type Endpoints, raftIndex, reason, text } from './endpoint.ts';
import { gid, transactionStatus } from './filter.ts';

const requiredReason = reason.refine((value) => value.trim() !== '', 'must not be empty');

const action = z.enum([
  'retry',
  'abort',
  'force-stop',
  'edit-branch',
  'resolve-branch',
  'add-branch',
  'reverse',
  'release',
  'edit-headers',
  'restart',
]);

const outcome = z.enum(['succeeded', 'refused', 'not-done']);

const planHash = text(64)
  .optional()
  .describe('From a dry run. The request is rejected if its effect would now differ.');

export const rollBackParent = z
  .boolean()
  .optional()
  .describe('Allows a repair of a child workflow that can roll back its ancestors.');

export const allOrNothing = z
  .boolean()
  .optional()
  .describe('Drops the abort of a typed workflow if a pivot has succeeded, or does so later.');

export const now = z
  .boolean()
  .optional()
  .describe('Ends a typed workflow at once, even if that skips the steps after a pivot.');

export const despiteCleanup = z
  .boolean()
  .optional()
  .describe('Restarts a workflow although its cleanup has run, whose work is not done again.');

const branch = {
  branchId: text(1_024).describe('Such as 01. The check-back of a message is 00.'),
  op: text(20).describe('Such as action, compensate, confirm or cancel.'),
};

const branches = z.object({
  count: z.int(),
  branchIds: z.array(z.string()).describe('The first ten.'),
});

const repairResult = z.object({
  gid: z.string(),
  action,
  changed: z.boolean().describe('False if the transaction was already in the requested state.'),
  statusBefore: transactionStatus,
  statusAfter: transactionStatus,
  successor: z
    .string()
    .optional()
    .describe('After a restart, the gid under which the workflow runs.'),
  summary: z.string().describe('A human-readable description of the effect.'),
  warnings: z.array(z.string()).describe('Warnings to show before confirmation.'),
  compensated: branches.describe('The branches that will be compensated.'),
  notUndone: branches.describe('Branches that ran or may have run, and will not be compensated.'),
  family: z
    .object({
      count: z.int(),
      members: z
        .array(
          z.object({
            gid: z.string(),
            relation: z
              .enum(['ancestor', 'descendant', 'other'])
              .describe('`other` descends from an ancestor.'),
            effect: z.enum(['rolled-back', 'may-roll-back', 'stopped', 'succeeds', 'continues']),
          }),
        )
        .describe('The first twenty.'),
    })
    .optional()
    .describe('The relatives of a workflow that the repair affects.'),
  planHash: z.string().optional().describe('Binds the real request to this dry run.'),
  index: raftIndex.nullable(),
});

export const REPAIR_ENDPOINTS = {
  'GET /v1/transactions/{gid}/repairs': {
    needs: 'txn:read',
    summary: "List a transaction's available and past repairs.",
    input: z.strictObject({ gid }),
    response: z.object({
      gid: z.string(),
      actions: z.array(
        z.object({
          action,
          possible: z.boolean(),
          whyNot: z.string().nullable(),
          branches: z
            .array(z.object({ branchId: z.string(), op: z.string() }))
            .describe('For an action on one branch, the first hundred that allow it.'),
        }),
      ),
      canAcknowledge: z
        .boolean()
        .describe('It is on the list of problems, and `acknowledge` takes it off.'),
      repairs: z
        .array(
          z.object({
            seq: z.int().describe('Sequence number within this transaction, from 1.'),
            action,
            atMs: z.number(),
            by: z.string(),
            reason: z.string(),
            jobId: z.string().nullable(),
            branchId: z.string().nullable(),
            op: z.string().nullable(),
            outcome: outcome.optional().describe('What a resolve-branch has recorded.'),
          }),
        )
        .describe('The last eight, and all branch edits, oldest first.'),
    }),
  },
  'POST /v1/transactions/{gid}/retry': {
    needs: 'txn:operate',
    summary: 'Retry a transaction now, even if it is parked, as after its retry limit.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/abort': {
    needs: 'txn:operate',
    summary: 'Roll back a running saga or typed workflow, or an undecided transaction.',
    input: z.strictObject({
      gid,
      rollBackParent,
      allOrNothing,
      now,
      reason: reason.optional(),
      planHash,
      dryRun,
    }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/restart': {
    needs: 'txn:operate',
    summary: 'Run a typed workflow that was rolled back again, under a new gid.',
    input: z.strictObject({ gid, despiteCleanup, reason: requiredReason, planHash, dryRun }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/acknowledge': {
    needs: 'txn:operate',
    summary: 'Take a workflow whose ending has met a pivot off the list of problems.',
    input: z.strictObject({ gid, reason: reason.optional() }),
    response: z.object({ gid: z.string(), index: raftIndex }),
  },
  'POST /v1/problems/acknowledge': {
    needs: 'txn:operate',
    summary: 'Take many such workflows off the list of problems. A repeat changes nothing.',
    input: z.strictObject({ gids: z.array(gid).min(1).max(100), reason: reason.optional() }),
    response: z.object({
      acknowledged: z.array(z.string()),
      notListed: z.array(z.string()).describe('The gids that the list did not have.'),
    }),
  },
  'POST /v1/transactions/{gid}/signal': {
    needs: 'txn:operate',
    summary: 'Send a signal to a typed workflow. A repeat with the same data changes nothing.',
    input: z.strictObject({
      gid,
      name: text(100).describe('With a key, such as approval:cfo.'),
      data: text(16_384).default('null').describe('JSON text.'),
      reason: reason.optional(),
    }),
    response: z.object({
      gid: z.string(),
      name: z.string(),
      changed: z.boolean().describe('False for a repeat.'),
      awaited: z.boolean().describe('Whether the workflow was waiting for this signal.'),
      index: raftIndex,
    }),
  },
  'POST /v1/transactions/{gid}/discard': {
    needs: 'cluster:admin',
    summary: 'Remove a transaction with missing records. Its gid becomes reusable.',
    input: z.strictObject({ gid, reason: requiredReason, dryRun }),
    response: z.object({
      gid: z.string(),
      keyCount: z.int().describe('Its index keys and parts.'),
      index: raftIndex.nullable(),
    }),
  },
  'POST /v1/transactions/{gid}/force-stop': {
    needs: 'txn:operate',
    summary: 'Mark a transaction as failed, without compensating anything.',
    input: z.strictObject({ gid, rollBackParent, reason: reason.optional(), planHash, dryRun }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/edit-branch': {
    // Needs this permission because a new URL would receive the payload, and a dry run reveals
    // whether a guessed payload is right.
    needs: 'payload:read',
    summary: 'Change the URL or payload of a pending call, and retry it.',
    input: z.strictObject({
      gid,
      ...branch,
      url: z.string().optional(),
      payloadBase64: z.string().optional().describe('The new payload, of at most 1 MiB.'),
      force: z
        .boolean()
        .optional()
        .describe('Replace the payload even if a call with the old one may have taken effect.'),
      reason: requiredReason,
      planHash,
      dryRun,
    }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/edit-headers': {
    // Needs this permission because a dry run reveals whether a guessed header value is right.
    needs: 'payload:read',
    summary: 'Change the headers that are stored with a transaction, and retry it.',
    input: z.strictObject({
      gid,
      branchId: text(1_024)
        .optional()
        .describe("Change this step's own headers, instead of those of the transaction."),
      op: z
        .enum(['action', 'compensate'])
        .optional()
        .describe(
          "Only this call of a workflow's step. Required if the two have different targets.",
        ),
      headers: z
        .record(z.string(), z.string().nullable())
        .describe('New values by name, in any case. Null removes a header. All others stay.'),
      force: z
        .boolean()
        .optional()
        .describe(
          "Also if a call with an idempotency key may have taken effect, or if the transaction gets a header that was a step's own.",
        ),
      reason: requiredReason,
      planHash,
      dryRun,
    }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/resolve-branch': {
    needs: 'txn:operate',
    summary: 'Record the outcome of a call without making it.',
    input: z.strictObject({
      gid,
      ...branch,
      response: z
        .string()
        .max(65_536)
        .optional()
        .describe(
          'The JSON response of the step. Required if other calls or a workflow use it. It can then need `payload:read`.',
        ),
      outcome: outcome
        .optional()
        .describe(
          'A step of a typed workflow can also be `refused`. So can a call with an idempotency key, which gets a new key after `not-done`. Required for a pivot, and for a call with an idempotency key. Otherwise the default is `succeeded`.',
        ),
      rollBackParent,
      reason: requiredReason,
      planHash,
      dryRun,
    }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/add-branch': {
    needs: 'cluster:admin',
    summary: 'Add a lost branch to a TCC or XA transaction that is on hold after a restore.',
    input: z.strictObject({
      gid,
      branchId: branch.branchId.min(1).describe('As in the barrier table of its service.'),
      confirm: z.string().optional().describe('Confirm URL, for TCC.'),
      cancel: z.string().optional().describe('Cancel URL, for TCC.'),
      url: z.string().optional().describe('Branch URL, for XA.'),
      payloadBase64: z.string().optional().describe('At most 1 MiB.'),
      reason: requiredReason,
      planHash,
      dryRun,
    }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/reverse': {
    needs: 'cluster:admin',
    summary: 'Reverse a decision that a disaster recovery kept, but Raft may not have committed.',
    input: z.strictObject({ gid, reason: requiredReason, planHash, dryRun }),
    response: repairResult,
  },
  'POST /v1/transactions/{gid}/release': {
    needs: 'cluster:admin',
    summary: 'Release a transaction that is on hold after a restore, so that it resumes.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    response: repairResult,
  },
} as const satisfies Endpoints;
