// The list of what needs an operator (docs/operations/monitoring.md).

import { z } from 'zod';
import { type Endpoints, limit } from './endpoint.ts';

export const problemArea = z.enum([
  'cluster',
  'transactions',
  'workflows',
  'payments',
  'pauses',
  'targets',
  'queues',
  'keys',
  'schedules',
  'archive',
  'backup',
  'webhooks',
  'alerts',
]);

const problem = z.object({
  area: problemArea,
  kind: z.string().describe('Such as key_kept. Later releases can add kinds and areas.'),
  severity: z.enum(['warning', 'problem']),
  subject: z.string().nullable().describe('The workflow, target, queue, key, schedule or webhook.'),
  message: z.string(),
  gids: z.array(z.string()).describe('Up to five transactions to look at.'),
});

export const PROBLEM_ENDPOINTS = {
  'GET /v1/problems': {
    needs: 'txn:read',
    summary: 'List what needs an operator. Works without a quorum.',
    input: z.strictObject({
      patienceMs: z
        .number()
        .min(0)
        .default(300_000)
        .describe('A transaction that has been stuck for less time is only a warning.'),
      limit: limit.describe('Maximum number of entries for each area.'),
    }),
    response: z.object({
      areas: z
        .array(
          z.object({
            area: problemArea,
            state: z.enum(['ok', 'warning', 'problem']),
            message: z.string(),
            count: z.int().describe('Its entries, including those beyond the limit.'),
          }),
        )
        .describe('Without features that are not in use. Without a quorum, only the cluster.'),
      problems: z.array(problem).describe('Warnings come last.'),
    }),
  },
} as const satisfies Endpoints;
