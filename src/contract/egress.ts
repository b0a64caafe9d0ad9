// The endpoint that says where nodes may call (docs/operations/egress.md).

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
    summary: 'Explains whether this node may call a URL. It looks the name up, and calls nothing.',
    input: z.strictObject({
      url: text(4_096).min(1).describe('An HTTP URL, or host:port/package.Service/Method.'),
    }),
    answer: z.object({
      allowed: z.boolean(),
      reason: z.string().nullable().describe('Why it is not allowed.'),
      addresses: z.array(z.string()).describe('What the name stands for at the moment.'),
      steps: z.array(step).describe('In the order in which they are taken.'),
    }),
  },
} as const satisfies Endpoints;
