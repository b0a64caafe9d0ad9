// A payout to many sellers at a provider with idempotency keys.

import { createWorkflow, typed } from '../../src/client/index.ts';

const outcome = { field: { path: '/state', success: ['done'] } } as const;

export const paySeller = createWorkflow({
  name: 'pay-seller',
  input: typed<{ api: string; seller: number }>(),
  async run(flow, { api, seller }) {
    await flow.call('transfer', {
      url: `${api}/transfers`,
      payload: { seller },
      idempotency: 'key',
      outcome,
      compensate: { url: `${api}/reversals`, outcome },
    });
  },
});

export const payout = createWorkflow({
  name: 'payout',
  input: typed<{ api: string; sellers: number; concurrency: number }>(),
  async run(flow, { api, sellers, concurrency }) {
    const items = Array.from({ length: sellers }, (_, seller) => ({ api, seller }));
    return (await flow.fanOut('pay', paySeller, items, { concurrency })).length;
  },
});
