// A payout to many sellers at a provider with idempotency keys.

import { defineWorkflow, typed } from '../../src/client/index.ts';

export const paySeller = defineWorkflow({
  name: 'pay-seller',
  strict: true,
  input: typed<{ api: string; seller: number }>(),
  async run(flow, { api, seller }) {
    await flow.call('transfer', {
      url: `${api}/transfers`,
      payload: { seller },
      idempotency: 'key',
      compensate: { url: `${api}/reversals` },
    });
  },
});

export const payout = defineWorkflow({
  name: 'payout',
  strict: true,
  input: typed<{ api: string; sellers: number; concurrency: number }>(),
  async run(flow, { api, sellers, concurrency }) {
    const items = Array.from({ length: sellers }, (_, seller) => ({ api, seller }));
    return (await flow.fanOut('pay', paySeller, items, { concurrency })).length;
  },
});
