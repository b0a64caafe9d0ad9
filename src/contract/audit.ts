// The endpoint for the audit log (docs/reference/audit.md).

import { z } from 'zod';
import { type Endpoints, limit, text } from './endpoint.ts';

const record = z.object({
  seq: z.int().describe('Sequence number, from 1 and without gaps.'),
  timeMs: z.int(),
  index: z.int().describe('Raft index of the entry.'),
  nodeId: z.int().describe('The node that received the request.'),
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
  previousHash: z.string().describe('Hash of the previous record. Empty in record 1.'),
  hash: z.string().describe('SHA-256, in hex, of all other fields as canonical JSON (RFC 8785).'),
});

export const AUDIT_ENDPOINTS = {
  'GET /v1/audit': {
    needs: 'audit:read',
    summary: "List records from this node's copy of the audit log.",
    input: z.strictObject({
      order: z.enum(['newest', 'oldest']).default('newest').describe('Sort order.'),
      from: z.int().min(1).optional().describe('The seq at which the page starts.'),
      actor: text(1_024).optional().describe('Filter by actor name.'),
      action: text(100).optional().describe('Filter by action prefix.'),
      subject: text(1_024).optional().describe('Filter by subject, such as a gid or a target.'),
      limit,
    }),
    response: z.object({
      records: z.array(record),
      next: z
        .int()
        .nullable()
        .describe('The `from` of the next page. A page can be empty although more follow.'),
      first: z.int().describe('The seq of the oldest retained record.'),
      last: z.int().describe('The seq of the newest record, or 0.'),
    }),
  },
} as const satisfies Endpoints;
