// The endpoints for jobs, which repair many transactions (docs/operations/repair.md).

import { z } from 'zod';
import { dryRun, type Endpoints, limit, NOTHING, raftIndex, reason } from './endpoint.ts';
import { filterFields, transactionStatus, transactionType } from './filter.ts';

const id = z
  .string()
  .regex(/^\w[\w-]{0,63}$/, 'must be 1 to 64 letters, digits, _ or -, and not begin with -');
const action = z.enum(['retry', 'abort', 'force-stop']);

const job = z.object({
  id: z.string(),
  action,
  filter: z.object(filterFields),
  ratePerSecond: z.int(),
  by: z.string(),
  reason: z.string(),
  status: z.enum(['running', 'done', 'stopped']),
  startedMs: z.number(),
  endedMs: z.number().nullable(),
  stopped: z.object({ by: z.string(), reason: z.string() }).nullable(),
  total: z
    .int()
    .describe('How many matched at the start, or how many it has met if those are more.'),
  done: z.int().describe('How many it has changed.'),
  skipped: z.int().describe('They had ended, no longer matched, or needed no change.'),
  failed: z.int().describe('The action was refused for them.'),
});

export const JOB_ENDPOINTS = {
  'POST /v1/jobs': {
    summary: 'Starts a job for all unfinished transactions that match.',
    input: z.strictObject({
      action,
      ...filterFields,
      all: z.boolean().default(false).describe('Must be true if no filter is given.'),
      id: id.optional().describe('With an id, a repeated request starts no second job.'),
      ratePerSecond: z.int().min(1).max(10_000).default(500),
      countMax: z
        .int()
        .min(0)
        .optional()
        .describe(
          'The count of a dry run. The job is refused if more match, and never changes more.',
        ),
      notUndoneMax: z
        .int()
        .min(0)
        .optional()
        .describe(
          'The `notUndoneCount` of a dry run, or else that of the start. No more of those are aborted.',
        ),
      planHash: z
        .string()
        .max(64)
        .optional()
        .describe(
          'That of a dry run. An abort or a forced stop changes only the transactions that it has counted.',
        ),
      reason: reason.optional(),
      dryRun,
    }),
    answer: z.object({
      count: z.int().describe('How many match.'),
      notUndoneCount: z
        .int()
        .describe('In so many, something may have run that will not be undone.'),
      planHash: z.string().optional().describe('Binds the real request to this dry run.'),
      summary: z.string(),
      samples: z
        .array(
          z.object({
            gid: z.string(),
            type: transactionType,
            status: transactionStatus,
            summary: z.string(),
          }),
        )
        .describe('The ten newest, with what would happen to them.'),
      job: job.nullable().describe('Null after a dry run.'),
      index: raftIndex.nullable(),
    }),
  },
  'GET /v1/jobs': {
    summary: 'Lists the running jobs and the last hundred others, the newest first.',
    input: NOTHING,
    answer: z.object({ jobs: z.array(job) }),
  },
  'GET /v1/jobs/{id}': {
    summary: 'Shows how far a job has come.',
    input: z.strictObject({ id }),
    answer: job,
  },
  'GET /v1/jobs/{id}/failures': {
    summary:
      'Lists the transactions that a job could not change. The last 100,000 of all jobs are kept.',
    input: z.strictObject({
      id,
      from: z.int().min(1).optional().describe('The `next` of the page before.'),
      limit,
    }),
    answer: z.object({
      failures: z.array(z.object({ gid: z.string(), message: z.string() })),
      next: z.int().nullable(),
    }),
  },
  'POST /v1/jobs/{id}/stop': {
    summary: 'Stops a job. What it has done stays done.',
    input: z.strictObject({ id, reason: reason.optional(), dryRun }),
    answer: z.object({ job, index: raftIndex.nullable() }),
  },
} as const satisfies Endpoints;
