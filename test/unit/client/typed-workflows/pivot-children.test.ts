// What a child's pivot leaves of its parent.

import { expect, it } from 'vitest';
import { FailureError } from '../../../../src/client/index.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

it("PV2: a debit in doubt beside a child's payout is kept and reported", async () => {
  const at = await bank();
  at.respond(200);
  at.respond(504, '/debit');
  const pay = named('pay', (flow) => flow.call('payout', PIVOT));
  const parent = named('w', (flow) =>
    Promise.all([flow.call('debit', undoable('debit')), flow.executeChild('pay', pay, null)]),
  );
  const handle = await at.start(parent, pay);
  await at.operator.abortNow();
  const failure = await at.failure(handle);
  expect(at.count('/undo-debit')).toBe(0);
  expect(failure).toMatchObject({
    effects: [
      { gid: 'g', step: 'debit', state: 'in_doubt' },
      { gid: 'g~pay', state: 'done' },
    ],
  });
});

it('a failure names the steps of a child that has paid and returned', async () => {
  const at = await bank();
  at.respond(200);
  const pay = named('pay', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.call('mail', { url: `${S}/mail`, compensate: false });
  });
  const parent = named('w', async (flow) => {
    await flow.executeChild('pay', pay, null);
    throw new FailureError('no');
  });
  expect(await at.failure(await at.start(parent, pay))).toMatchObject({
    effects: ['payout', 'mail'].map((step) => ({ gid: 'g~pay', step, state: 'done' })),
  });
});
