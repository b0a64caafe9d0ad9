// The endpoint for the audit log (docs/operations/audit.md).

import { z } from 'zod';
import { type Endpoints, limit, text } from './endpoint.ts';

const record = z.object({
  seq: z.int().describe('Counts from 1, without gaps.'),
  timeMs: z.int(),
  index: z.int().describe('Of the entry in the Raft log.'),
  nodeId: z.int().describe('The node at which the request arrived.'),
  actor: z.object({
    method: z.string(),
    name: z.string(),
    roles: z.array(z.string()),
    address: z.string(),
  }),
  action: z.string(),
  subject: z.string(),
  reason: z.string(),
  outcome: z.enum(['done', 'denied', 'begun', 'failed']),
  before: z.unknown(),
  after: z.unknown(),
  previousHash: z.string().describe('The hash of the record before. It is empty in record 1.'),
  hash: z.string().describe('SHA-256, in hex, of all other fields as canonical JSON (RFC 8785).'),
});

export const AUDIT_ENDPOINTS = {
  'GET /v1/audit': {
    summary: 'Lists records from the copy of the audit log that this node has.',
    input: z.strictObject({
      order: z.enum(['newest', 'oldest']).default('newest').describe('Which come first.'),
      from: z.int().min(1).optional().describe('The seq with which the page begins.'),
      actor: text(1_024).optional().describe('Only those of the actor with this name.'),
      action: text(100).optional().describe('Only those whose action begins so.'),
      subject: text(1_024).optional().describe('Only those about this gid, target or the like.'),
      limit,
    }),
    answer: z.object({
      records: z.array(record),
      next: z
        .int()
        .nullable()
        .describe('The `from` of the next page. A page can be empty although more follow.'),
      first: z.int().describe('The seq of the oldest record that is kept.'),
      last: z.int().describe('The seq of the newest record, or 0.'),
    }),
  },
} as const satisfies Endpoints;
