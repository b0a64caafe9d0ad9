// excerpt: workflow
import { createWorkflow, FailureError } from 'assent/client';
import { Approval, Order, Payment, SELF } from './model.ts';

export const order = createWorkflow({
  name: 'order',
  input: Order,
  signals: { approval: Approval },
  async run(flow, payload) {
    await flow.call('reserve', {
      url: `${SELF}/internal/reserve`,
      payload,
      compensate: { url: `${SELF}/internal/release` },
    });
    const approval = await flow.waitFor('approval', { timeout: '3d' });
    if (!approval?.approved) throw new FailureError('not approved');
    const payment = await flow.call('charge', {
      url: `${SELF}/internal/charge`,
      payload,
      result: Payment,
      compensate: { url: `${SELF}/internal/refund` },
    });
    return { paymentId: payment.id };
  },
});
// excerpt end
