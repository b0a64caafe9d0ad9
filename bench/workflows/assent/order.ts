// The order workflow in Assent.

import { createWorkflow, FailureError, typed } from 'assent-client';
import type { Approval, Order, Payment } from '../orders.ts';
import { SERVICES } from '../services.ts';

export const order = createWorkflow({
  name: 'order',
  input: typed<Order>(),
  signals: { approval: typed<Approval>() },
  async run(flow, payload) {
    const compensate = { url: `${SERVICES}/release`, payload };
    await flow.call('reserve', { url: `${SERVICES}/reserve`, payload, compensate });
    const approval = await flow.waitFor('approval', { timeout: '3d' });
    if (!approval?.approved) throw new FailureError('not approved');
    const charge = { url: `${SERVICES}/charge`, payload, result: typed<Payment>() };
    return flow.call('charge', { ...charge, pivot: true, barrier: true });
  },
});
