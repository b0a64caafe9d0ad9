// A subscription: a monthly charge at a provider, dunning, plan changes, and cancellation.

import { createWorkflow, FailureError, repeatable, StepRefusedError } from 'assent/client';
import { z } from 'zod';

export const PROVIDER = 'https://api.provider.example';
export const SHOP = 'http://shop.example';

// The price is data. As a constant in the code, a new one would not fit the recorded charges.
const Plan = z.object({ name: z.string(), cents: z.int() });

export const subscription = createWorkflow({
  name: 'subscription',
  input: z.object({ customer: z.string(), plan: Plan, since: z.iso.date(), month: z.int() }),
  signals: { changePlan: repeatable(Plan) },
  async run(flow, { customer, plan, since, month }): Promise<never> {
    flow.onRollback('close-account', { url: `${SHOP}/close`, payload: { customer } });
    const mail = (name: string) => {
      const [payload, retry] = [{ customer, month, name }, { maxAttempts: 5 }];
      const url = `${SHOP}/mail`;
      const sent = flow.call(name, { url, payload, retry, optional: true, compensate: false });
      return sent.catch(() => undefined);
    };

    for (let attempt = 1; ; attempt += 1) {
      try {
        await flow.call(`charge-${attempt}`, {
          url: `${PROVIDER}/charges`,
          payload: { customer, month, cents: plan.cents },
          idempotency: 'key',
          refusedBy: [402],
          outcome: { field: { path: '/paid', success: [true] } },
          compensate: {
            url: `${PROVIDER}/refunds`,
            payload: {},
            inputs: { charge: '/id' },
            outcome: { field: { path: '/refunded', success: [true] } },
          },
        });
        break;
      } catch (error) {
        if (!(error instanceof StepRefusedError)) throw error;
      }
      if (attempt === 3) throw new FailureError(`month ${month} is unpaid`);
      await mail(`reminder-${attempt}`);
      await flow.sleep(`grace-${attempt}`, '3d');
    }
    await flow.commit(); // A cancellation no longer refunds this month.
    await mail('receipt');

    const renewal = new Date(since);
    renewal.setUTCMonth(renewal.getUTCMonth() + month, Math.min(renewal.getUTCDate(), 28));
    let next = plan;
    for (;;) {
      const changed = await flow.waitFor('changePlan', { timeout: renewal });
      if (changed === undefined) break;
      next = changed;
    }
    return await flow.continueAsNew({ customer, plan: next, since, month: month + 1 });
  },
});
