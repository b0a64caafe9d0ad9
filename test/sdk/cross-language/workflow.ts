// An order, whose steps are in three languages.

import { z } from 'zod';
import { createWorkflow, FailureError } from '../../../src/client/index.ts';

const Order = z.object({
  buyer: z.string(),
  seller: z.string(),
  sku: z.string(),
  quantity: z.number(),
  points: z.number(),
  cents: z.number(),
  isFraud: z.boolean(),
});
export type Order = z.infer<typeof Order>;

const { WALLET_URL: GO, INVENTORY_URL: JAVA, LOYALTY_URL: PYTHON } = process.env;

export const order = createWorkflow({
  name: 'order',
  input: Order,
  retryInterval: '1s',
  async run(flow, { buyer, seller, sku, quantity, points, cents, isFraud }) {
    await flow.call('debit', {
      url: `${GO}/debit`,
      payload: { seller: buyer, cents },
      compensate: { url: `${GO}/credit` },
    });
    await Promise.all([
      flow.call('reserve', {
        url: `${JAVA}/reserve`,
        payload: { sku, quantity },
        compensate: { url: `${JAVA}/release` },
      }),
      flow.call('redeem', {
        url: `${PYTHON}/redeem`,
        payload: { member: buyer, points },
        compensate: { url: `${PYTHON}/restore` },
      }),
    ]);
    if (isFraud) throw new FailureError('fraud');
    const credit = { url: `${GO}/credit`, payload: { seller, cents } };
    await flow.call('credit', { ...credit, pivot: true, barrier: true });
  },
});
