// The endpoints that pause and resume chosen transactions (docs/operations/pause.md).

import { z } from 'zod';
import { dryRun, type Endpoints, NO_INPUT, raftIndex, reason, text } from './endpoint.ts';
import { gid, label } from './filter.ts';

const selection = {
  gid: gid.optional().describe('Give one of gid, name and label.'),
  name: text(128).min(1).optional().describe("The transaction's name, or the workflow's."),
  label: label.optional().describe('key=value, or key for any value.'),
};

const rule = z.object({
  kind: z.enum(['gid', 'name', 'label']),
  value: z.string(),
  by: z.string(),
  reason: z.string(),
  sinceMs: z.number(),
  waiting: z.int().describe('The transactions that have reached a step which they may not begin.'),
  ratePerSecond: z
    .int()
    .nullable()
    .describe(
      'Null while the rule is in force. Otherwise it was resumed, and drains at this rate.',
    ),
});

export const PAUSE_ENDPOINTS = {
  'GET /v1/pauses': {
    needs: 'txn:read',
    summary: 'List the rules that pause transactions, and the resumes that are still draining.',
    input: NO_INPUT,
    response: z.object({ pauses: z.array(rule) }),
  },
  'POST /v1/pauses': {
    needs: 'txn:operate',
    summary: 'Pause the sagas, messages and typed workflows with a gid, a name or a label.',
    input: z.strictObject({ ...selection, reason: reason.optional(), dryRun }),
    response: z.object({
      summary: z.string(),
      warnings: z.array(z.string()),
      count: z.int().describe('The unfinished transactions that begin no further step.'),
      descendantCount: z.int().describe('Those of them that match only through an ancestor.'),
      unaffectedCount: z.int().describe('Matches of another kind, or that are rolling back.'),
      grantedCount: z
        .int()
        .nullable()
        .describe('Steps that were granted, and may still start. Null if no leader has responded.'),
      inDoubtCount: z.int().describe('Steps that may have been sent. They are retried.'),
      unbookedCount: z.int().describe('Transactions with a successful pivot, and no commit since.'),
      payingCount: z.int().describe('Other transactions, whose pivot is granted or in doubt.'),
      timeoutCount: z.int().describe('Transactions whose timeout keeps running.'),
      firstTimeoutMs: z.number().nullable(),
      sampleGids: z.array(z.string()),
      complete: z.boolean().describe('False if only the first 200,000 were read.'),
      index: raftIndex.nullable(),
    }),
  },
  'POST /v1/pauses/resume': {
    needs: 'txn:operate',
    summary: 'End a pause rule, and resume its transactions at a rate.',
    input: z.strictObject({
      ...selection,
      ratePerSecond: z.int().min(1).max(10_000).default(500),
      reason: reason.optional(),
      dryRun,
    }),
    response: z.object({
      summary: z.string(),
      count: z.int().describe('The transactions that wait for this rule.'),
      index: raftIndex.nullable(),
    }),
  },
} as const satisfies Endpoints;
