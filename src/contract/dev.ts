// The endpoints of `assent-node --dev --time-skipping`. No other node has them.

import { z } from 'zod';
import { type Endpoints, NO_INPUT } from './endpoint.ts';

const DAY_MS = 86_400_000;

const time = z.object({ nowMs: z.int().describe("The node's time.") });

export const DEV_ENDPOINTS = {
  'GET /v1/dev/time': {
    needs: 'status:read',
    allowsAnonymous: true,
    summary: 'Read the time of a node that runs with --dev --time-skipping.',
    input: NO_INPUT,
    response: time,
  },
  'POST /v1/dev/time': {
    needs: 'txn:operate',
    allowsAnonymous: true,
    summary:
      'Skip time on a node that runs with --dev --time-skipping, and wait for what falls due.',
    input: z.strictObject({
      skipMs: z
        .int()
        .min(0)
        .max(3_650 * DAY_MS)
        .describe('With 0, it only waits until the node is idle.'),
      timeoutMs: z
        .int()
        .min(1)
        .max(600_000)
        .default(60_000)
        .describe('The real time that the whole skip may take.'),
    }),
    response: time,
  },
} as const satisfies Endpoints;
