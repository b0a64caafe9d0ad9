// The API endpoints for jobs. A job applies one operator action to all transactions that match a
// filter (docs/reference/repair.md). The action `release` lets transactions that were restored
// from a backup continue.

import { z } from 'zod';
import { dryRun, type Endpoints, limit, NO_INPUT, raftIndex, reason } from './endpoint.ts';
import { filterFields, transactionStatus, transactionType } from './filter.ts';
import { allOrNothing, despiteCleanup, now, rollBackParent } from './repairs.ts';

const id = z
  .string()
  .regex(/^\w[\w-]{0,63}$/, 'must be 1 to 64 letters, digits, _ or -, and not begin with -');
const action = z.enum(['retry', 'abort', 'force-stop', 'release', 'restart']);
const releaseFields = {
  oldClusterStoppedMs: z
    .int()
    .min(0)
    .optional()
    .describe(
      'For a release: the old cluster did nothing after this time, so later timers cannot have ended there. Default: now.',
    ),
  includeWaiting: z
    .boolean()
    .optional()
    .describe(
      'For a release: also release workflows that wait for a signal. Send lost signals again first.',
    ),
};

const job = z.object({
  id: z.string(),
  action,
  ...releaseFields,
  filter: z.object(filterFields),
  ratePerSecond: z.int(),
  by: z.string(),
  reason: z.string(),
  status: z.enum(['running', 'done', 'stopped']),
  startedMs: z.number(),
  endedMs: z.number().nullable(),
  stopped: z.object({ by: z.string(), reason: z.string() }).nullable(),
  total: z.int().describe('Matches at the start, or transactions processed if that is more.'),
  done: z.int().describe('Transactions changed.'),
  skipped: z
    .int()
    .describe('Transactions that had finished, no longer matched, or needed no change.'),
  failed: z.int().describe('Transactions for which the action was rejected.'),
});

export const JOB_ENDPOINTS = {
  'POST /v1/jobs': {
    needs: 'txn:operate',
    summary: 'Start a job for all matching transactions.',
    input: z.strictObject({
      action: action.describe(
        '`restart` takes failed workflows, and the others take unfinished transactions. `release` takes only restored workflows that were asleep, and needs `cluster:admin`.',
      ),
      ...filterFields,
      ...releaseFields,
      all: z.boolean().default(false).describe('Must be true if no filter is given.'),
      id: id
        .optional()
        .describe('Idempotency key: a repeated request with this id starts no second job.'),
      ratePerSecond: z.int().min(1).max(10_000).default(500),
      countMax: z
        .int()
        .min(0)
        .optional()
        .describe(
          'The count from a dry run. The job is rejected if more match, and never changes more.',
        ),
      rollBackParent,
      allOrNothing,
      now,
      despiteCleanup,
      notUndoneMax: z
        .int()
        .min(0)
        .optional()
        .describe(
          'The `notUndoneCount` from a dry run; defaults to the count at the start. No more such transactions are aborted.',
        ),
      planHash: z
        .string()
        .max(64)
        .optional()
        .describe(
          'From a dry run. Except for a retry, the job changes only the transactions that it counted.',
        ),
      reason: reason.optional(),
      dryRun,
    }),
    response: z.object({
      count: z.int().describe('Number of matches.'),
      notUndoneCount: z
        .int()
        .describe('Matches in which work may have run that will not be compensated.'),
      planHash: z.string().optional().describe('Binds the real request to this dry run.'),
      summary: z.string(),
      refusals: z
        .array(z.object({ message: z.string(), count: z.int(), sampleGids: z.array(z.string()) }))
        .optional()
        .describe('Why matches would not be changed: up to 20 reasons, each with ten gids.'),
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
    needs: 'txn:read',
    summary: 'List running jobs and the last 100 finished ones, newest first.',
    input: NO_INPUT,
    response: z.object({ jobs: z.array(job) }),
  },
  'GET /v1/jobs/{id}': {
    needs: 'txn:read',
    summary: 'Get a job and its progress.',
    input: z.strictObject({ id }),
    response: job,
  },
  'GET /v1/jobs/{id}/failures': {
    needs: 'txn:read',
    summary:
      'List the transactions that a job could not change. The last 100,000 across all jobs are kept.',
    input: z.strictObject({
      id,
      from: z.int().min(1).optional().describe('The `next` of the previous page.'),
      limit,
    }),
    response: z.object({
      failures: z.array(z.object({ gid: z.string(), message: z.string() })),
      next: z.int().nullable(),
    }),
  },
  'POST /v1/jobs/{id}/stop': {
    needs: 'txn:operate',
    summary: 'Stop a job. Completed changes are not undone.',
    input: z.strictObject({ id, reason: reason.optional(), dryRun }),
    response: z.object({ job, index: raftIndex.nullable() }),
  },
} as const satisfies Endpoints;
