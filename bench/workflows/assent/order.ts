// The order workflow in Assent.

import { defineWorkflow, FailureError, typed } from 'assent-client';
import type { Approval, Order, Payment } from '../orders.ts';
import { SERVICES } from '../services.ts';

export const order = defineWorkflow({
  name: 'order',
  input: typed<Order>(),
  signals: { approval: typed<Approval>() },
  async run(flow, payload) {
    const compensate = { url: `${SERVICES}/release`, payload };
    await flow.call('reserve', { url: `${SERVICES}/reserve`, payload, compensate });
    const approval = await flow.waitFor('approval', { timeout: '3d' });
    if (!approval?.approved) throw new FailureError('not approved');
    return flow.call('charge', { url: `${SERVICES}/charge`, payload, result: typed<Payment>() });
  },
});
