// The route by which an application reports a provider's webhook (docs/reference/extensions.md §15.4).

import { z } from 'zod';

const name = z.string().regex(/^\w[\w.:=+@-]{0,127}$/);

export const PAYMENT_ROUTES = {
  'POST /api/dtmsvr/reportPayments': {
    summary: "Report what a provider's webhook says of its payments. Verify its signature first.",
    input: z.object({
      provider: name.describe('The `follow.webhooks` of the calls.'),
      events: z
        .array(
          z.object({
            id: name.describe("The provider's id of the payment."),
            result: z.enum(['success', 'failure', 'reversal', 'refund_failure']),
            type: name.describe("The provider's name of the event, for operators."),
          }),
        )
        .max(32),
    }),
    response: z.object({ dtm_result: z.literal('SUCCESS') }),
  },
} as const;
