// The endpoints for concurrency keys (docs/reference/concurrency-keys.md).

import { z } from 'zod';
import { dryRun, type Endpoints, limit, raftIndex, reason, text } from './endpoint.ts';
import { gid } from './filter.ts';

const key = text(256).min(1).describe('The concurrency key.');

export const heldKey = z.object({
  key: z.string(),
  holder: z.string().describe('The gid of the transaction that holds it.'),
  sinceMs: z.number().describe('When the holder got it.'),
  kept: z.boolean().describe('The holder was force-stopped, so an operator must release it.'),
  waiting: z.int(),
});

export const CONCURRENCY_KEY_ENDPOINTS = {
  'GET /v1/concurrency-keys': {
    needs: 'txn:read',
    summary: 'List the concurrency keys that have waiters or are kept, the longest held first.',
    input: z.strictObject({ limit }),
    response: z.object({
      keys: z.array(heldKey),
      count: z.int(),
      complete: z.boolean().describe('False if only the first 10,000 by name were read.'),
      nowMs: z.number(),
    }),
  },
  'GET /v1/concurrency-keys/{key}': {
    needs: 'txn:read',
    summary: 'Get the holder and the first waiters of a concurrency key.',
    input: z.strictObject({ key, limit }),
    response: heldKey.extend({ waiters: z.array(z.string()), nowMs: z.number() }),
  },
  'POST /v1/concurrency-keys/{key}/release': {
    needs: 'txn:operate',
    summary: 'Release a concurrency key that a force-stopped transaction has kept.',
    input: z.strictObject({ key, holder: gid, reason: reason.optional(), dryRun }),
    response: z.object({
      key: z.string(),
      holder: z.string(),
      next: z.string().nullable().describe('The gid that gets the key.'),
      index: raftIndex.nullable(),
    }),
  },
} as const satisfies Endpoints;
