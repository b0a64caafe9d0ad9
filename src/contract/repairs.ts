// The endpoints that put one transaction right (docs/operations/repair.md).

import { z } from 'zod';
import { dryRun, type Endpoints, raftIndex, reason, text } from './endpoint.ts';
import { gid, transactionStatus } from './filter.ts';

const givenReason = reason.refine((value) => value.trim() !== '', 'must not be empty');

const action = z.enum([
  'retry',
  'abort',
  'force-stop',
  'edit-branch',
  'resolve-branch',
  'add-branch',
  'reverse',
  'release',
]);

const planHash = text(64)
  .optional()
  .describe('That of a dry run. The request is refused if it would now do something else.');

const branch = {
  branchId: text(1_024).describe('Such as 01. The check-back of a message is 00.'),
  op: text(20).describe('Such as action, compensate, confirm or cancel.'),
};

const branches = z.object({
  count: z.int(),
  branchIds: z.array(z.string()).describe('The first ten.'),
});

const repaired = z.object({
  gid: z.string(),
  action,
  changed: z.boolean().describe('False if it is already as it was asked for.'),
  statusBefore: transactionStatus,
  statusAfter: transactionStatus,
  summary: z.string().describe('What happens, in sentences.'),
  warnings: z.array(z.string()).describe('What a person should know before agreeing.'),
  compensated: branches.describe('The branches that are called to undo their work.'),
  notUndone: branches.describe('Those that ran or may have run, and that nothing will undo.'),
  planHash: z.string().optional().describe('Binds the real request to this dry run.'),
  index: raftIndex.nullable(),
});

export const REPAIR_ENDPOINTS = {
  'GET /v1/transactions/{gid}/repairs': {
    summary: 'Says what operators can do to a transaction now, and what they have done to it.',
    input: z.strictObject({ gid }),
    answer: z.object({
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
      repairs: z
        .array(
          z.object({
            seq: z.int().describe('Counts the repairs of this transaction from 1.'),
            action,
            atMs: z.number(),
            by: z.string(),
            reason: z.string(),
            jobId: z.string().nullable(),
            branchId: z.string().nullable(),
            op: z.string().nullable(),
          }),
        )
        .describe('The last eight, and all corrections of branches. The oldest comes first.'),
    }),
  },
  'POST /v1/transactions/{gid}/retry': {
    summary: 'Makes the planned calls of a transaction due now, and ends its parking.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/abort': {
    summary: 'Rolls back a running saga, or a transaction that is not decided yet.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/discard': {
    summary: 'Removes what is left of a transaction that lacks records. Its gid is then new again.',
    input: z.strictObject({ gid, reason: givenReason, dryRun }),
    answer: z.object({
      gid: z.string(),
      keyCount: z.int().describe('Its index keys and parts.'),
      index: raftIndex.nullable(),
    }),
  },
  'POST /v1/transactions/{gid}/force-stop': {
    summary: 'Ends a transaction as failed where it is, and undoes nothing.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/edit-branch': {
    summary: 'Corrects the URL or the payload of a call that is still to be made, and retries.',
    input: z.strictObject({
      gid,
      ...branch,
      url: z.string().optional(),
      payloadBase64: z.string().optional().describe('The new payload, of at most 1 MiB.'),
      force: z
        .boolean()
        .optional()
        .describe('Replaces the payload although a call with the old one may have taken effect.'),
      reason: givenReason,
      planHash,
      dryRun,
    }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/resolve-branch': {
    summary: 'Records a success for a call whose work was done in another way.',
    input: z.strictObject({ gid, ...branch, reason: givenReason, planHash, dryRun }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/add-branch': {
    summary: 'Adds a branch that a restore has lost to a TCC or XA that is not released yet.',
    input: z.strictObject({
      gid,
      branchId: branch.branchId.min(1).describe('As the barrier table of its service has it.'),
      confirm: z.string().optional().describe('For a TCC.'),
      cancel: z.string().optional().describe('For a TCC.'),
      url: z.string().optional().describe('For an XA transaction.'),
      payloadBase64: z.string().optional().describe('Of at most 1 MiB.'),
      reason: givenReason,
      planHash,
      dryRun,
    }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/reverse': {
    summary:
      'Reverses a decision that a recovery has kept although it may not have been committed.',
    input: z.strictObject({ gid, reason: givenReason, planHash, dryRun }),
    answer: repaired,
  },
  'POST /v1/transactions/{gid}/release': {
    summary: 'Lets a transaction from restored data go on.',
    input: z.strictObject({ gid, reason: reason.optional(), planHash, dryRun }),
    answer: repaired,
  },
} as const satisfies Endpoints;
