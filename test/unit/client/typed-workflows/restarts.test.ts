// Reasons against a restart that neither the cause of the rollback nor a stored transaction shows.

import { expect, it } from 'vitest';
import { FailureError } from '../../../../src/client/index.ts';
import { bank, named, PIVOT } from './payouts.ts';

it("a restart is rejected if an abort has overtaken the program's pending cancellation", async () => {
  const at = await bank();
  const handle = await at.start(named('w', (flow) => flow.call('payout', PIVOT)));
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'pending' });
  await at.operator.repair('g', 'abort');
  at.respond(402);
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
  await expect(at.operator.repair('g', 'restart')).rejects.toThrow('has cancelled it');
});

it("a restart is rejected if a backfill's repeat has paid, and is only remembered", async () => {
  const at = await bank();
  at.respond(200);
  const gid = 'payouts@2027-03-01T01:30:00Z';
  const payout = named('w', async (flow) => {
    if (flow.gid === gid) throw new FailureError('the fee is wrong');
    await flow.call('payout', PIVOT);
  });
  const worker = at.deploy(payout);
  // The repeat runs first, so that its retention ends while the occurrence is still stored.
  await at.cluster.run(worker.start(payout, null, { gid: `${gid}-t01` }));
  await at.cluster.skip('3d');
  await expect(at.operator.read(`${gid}-t01`)).rejects.toThrow(`no ${gid}-t01`);
  await at.cluster.run(worker.start(payout, null, { gid }));
  expect(await at.cluster.ended(gid)).toMatchObject({ outcome: 'none' });
  await expect(at.operator.repair(gid, 'restart')).rejects.toThrow('a backfill has run');
});
