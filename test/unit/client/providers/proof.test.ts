// A refund needs its own proof of success, also in a program that no compiler has checked.

import { expect, it } from 'vitest';
import { shop } from './late-payments.ts';

const PAID = {
  payload: {},
  idempotency: 'key',
  outcome: { field: { path: '/state', success: ['paid'] } },
} as const;

it("a saga's step whose refund has no outcome is rejected", async () => {
  const at = await shop();
  const step = { ...PAID, action: 'http://shop/charge', compensate: 'http://shop/refund' };
  await expect(at.saga([step as never])).rejects.toThrow('or add compensateOutcome');
  expect(at.served).toEqual([]);
});

it('a call whose refund has no outcome is not sent', async () => {
  const at = await shop();
  const call = { ...PAID, url: 'http://shop/charge', compensate: { url: 'http://shop/refund' } };
  const started = at.workflow((flow) => flow.call('charge', call as never));
  await expect(started).rejects.toThrow('or add compensate.outcome');
  expect(at.served).toEqual([]);
});
