// Explains the decisions of the egress policy.

import type { Handlers } from './call.ts';

export const egressHandlers = {
  'GET /v1/egress': async ({ url }, call) => {
    const { steps, addresses } = await call.deps.egress.explain(url);
    const denial = steps.find(({ result }) => result === 'denied');
    return { allowed: denial === undefined, reason: denial?.message ?? null, addresses, steps };
  },
} satisfies Partial<Handlers>;
