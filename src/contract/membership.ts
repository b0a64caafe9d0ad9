// The endpoints for declarative membership: an operator lists the nodes' addresses, and the leader
// reconciles the Raft members with that list (docs/reference/members.md).

import { z } from 'zod';
import { leaderLoad } from './cluster.ts';
import { type Endpoints, NO_INPUT, reason, text } from './endpoint.ts';

const generation = z.int().min(0);

const membership = z.object({
  managed: z.boolean().describe('Whether the leader reconciles the members with `addresses`.'),
  generation: generation.describe('Rises with every change. 0 if nothing was ever declared.'),
  addresses: z.array(z.string()),
  settled: z.boolean().describe('True if nothing is pending.'),
  pending: z.array(
    z.object({
      address: z.string(),
      isDeclared: z.boolean().describe('False if its member is to be removed.'),
      reason: z.string().describe('What the leader is doing, or waiting for.'),
    }),
  ),
});

export const MEMBERSHIP_ENDPOINTS = {
  'GET /v1/membership': {
    needs: 'status:read',
    allowsAnonymous: true,
    summary: 'Get the declared members, and what the leader still has to do.',
    input: NO_INPUT,
    response: membership.extend({ leaderLoad }),
  },
  'POST /v1/membership': {
    needs: 'cluster:admin',
    summary: 'Declare the members. The leader then adds, replaces and removes nodes to match.',
    input: z.strictObject({
      addresses: z
        .array(text(1_024))
        .max(100)
        .describe('3 to 9 peer addresses, as host:port. Each gets one voter.'),
      generation: generation.optional().describe('Change the list only if it has this generation.'),
      reason: reason.optional(),
    }),
    response: membership,
  },
  'DELETE /v1/membership': {
    needs: 'cluster:admin',
    summary: 'Stop managing the members. They stay as they are.',
    input: z.strictObject({ reason: reason.optional() }),
    response: membership,
  },
} as const satisfies Endpoints;
