// The endpoint that erases transactions (docs/reference/erasure.md).

import { z } from 'zod';
import { dryRun, type Endpoints, raftIndex, reason } from './endpoint.ts';
import { gid, transactionStatus, transactionType } from './filter.ts';

const family = z.object({
  gid: z.string().describe('The topmost ancestor.'),
  selected: z.string().describe('The member by which the family was found. It is erased last.'),
  type: transactionType,
  status: transactionStatus,
  name: z.string().nullable(),
  count: z.int().describe('Its members that are erased: itself, earlier runs and descendants.'),
  obstacle: z
    .object({ gid: z.string(), kind: z.enum(['unfinished', 'needs_force']), message: z.string() })
    .nullable()
    .describe('The member because of which the family is not erased.'),
});

export const ERASURE_ENDPOINTS = {
  'POST /v1/erasures': {
    needs: 'txn:erase',
    summary: 'Erase finished transactions with their families. Their gids and outcomes stay.',
    input: z.strictObject({
      gids: z.array(gid).min(1).max(1_000).optional(),
      label: z
        .string()
        .max(4_096)
        .optional()
        .describe(
          'Instead of gids: all transactions with this label, as key=value. Of several, separated by commas, all must match.',
        ),
      force: z
        .boolean()
        .default(false)
        .describe('Also erase failed transactions of which steps are done or in doubt.'),
      reason: reason.optional(),
      dryRun,
    }),
    response: z.object({
      families: z.array(family),
      count: z.int().describe('The transactions that are erased.'),
      alreadyErased: z.array(z.string()),
      notFound: z.array(z.string()).describe('Gids that were never used, or have expired.'),
      complete: z.boolean().describe('False if a limit was reached. Repeat the request then.'),
      vacuumMs: z.number().describe("The data leaves this node's files within this time."),
      index: raftIndex.nullable(),
    }),
  },
} as const satisfies Endpoints;
