// The endpoint that checks a URL against the egress policy (docs/reference/egress.md).

import { z } from 'zod';
import { type Endpoints, text } from './endpoint.ts';

const step = z.object({
  check: z.enum(['form', 'lookup', 'cluster', 'dangerous', 'deny', 'loopback', 'allow']),
  subject: z.string().describe('The host or the address that was checked, with its port.'),
  result: z
    .enum(['passed', 'denied', 'audited'])
    .describe('`audited`: it would be denied if egress.mode were `enforce`.'),
  message: z.string(),
});

export const EGRESS_ENDPOINTS = {
  'GET /v1/egress': {
    needs: 'status:read',
    summary: 'Check a URL against the egress policy. Resolves the host, but does not call the URL.',
    input: z.strictObject({
      url: text(4_096).min(1).describe('An HTTP URL, or host:port/package.Service/Method.'),
    }),
    response: z.object({
      allowed: z.boolean(),
      reason: z.string().nullable().describe('Why it is denied.'),
      addresses: z.array(z.string()).describe('The addresses that the host currently resolves to.'),
      steps: z.array(step).describe('The checks, in order.'),
    }),
  },
} as const satisfies Endpoints;
