// What a job does to a call that is parked for a missing receipt.

import { expect, it, onTestFinished } from 'vitest';
import { planJob } from '../../../../src/features/jobs/plan.ts';
import { startMemoryCluster } from '../../../../src/testing/cluster.ts';
import { operatorOf } from '../../client/typed-workflows/operator.ts';

it('NR1: a bulk retry sends a parked call only if its filter names that error, and then warns', async () => {
  const cluster = await startMemoryCluster();
  cluster.node.failsWithoutReceipt = false;
  onTestFinished(() => cluster.close());
  cluster.serve('http://mail', () => Response.json({}));
  await cluster.run(cluster.client.msg({ gid: 'g' }).add({ action: 'http://mail/send' }).submit());
  await cluster.skip('1h');
  const parked = await operatorOf({ cluster }).read();
  const context = {
    state: cluster.node.replica!.admin.state,
    timeMs: cluster.now().getTime(),
    by: '',
    reason: '',
  };
  const filters = [{}, { errorKind: 'outcome_unknown' }, { errorKind: 'no_receipt' }];
  const [atTarget, other, named] = filters.map((filter) =>
    planJob(parked, { action: 'retry', filter }, context),
  );
  expect(atTarget).toMatchObject({
    after: { state: { branches: parked.state.branches } },
    summary: expect.stringContaining('its call is parked') as string,
  });
  expect(other).toEqual(atTarget);
  expect(named).toMatchObject({ warnings: [expect.stringContaining('a second time')] });
});
