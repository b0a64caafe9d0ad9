// The promises that no single module keeps. test/unit/ci/table.test.ts checks that `npm test` has a
// test of each promise.

import { expect, it } from 'vitest';
import { S, world } from './client/typed-workflows/world.ts';
import { DEFAULTS, sagaInput } from './engine/machine/fixtures.ts';
import { Cluster } from './engine/replica/simulated-cluster.ts';

it('P1: an acknowledged request survives a power cut, and the loss of its leader', async () => {
  const cluster = await new Cluster(3).start();
  const request = {
    kind: 'prepare',
    transaction: sagaInput('new', 3),
    defaults: DEFAULTS,
  } as const;
  const outcome = await cluster.settled(cluster.replica(0).coordinator.execute(request, 5_000));
  expect(outcome).toMatchObject({ kind: 'applied', result: { kind: 'success' } });

  for (const host of cluster.hosts) host.kill(true);
  for (const host of cluster.hosts.slice(1)) host.restartAfter(100);
  await cluster.pass(10_000);
  expect([await cluster.statusOf(1, 'new'), await cluster.statusOf(2, 'new')]).toEqual([
    'prepared',
    'prepared',
  ]);
});

it('P5: the next leader retries an unanswered call with the same gid, branch and op', async () => {
  const { cluster, answers } = await world();
  answers.set('/debit', () => cluster.sleep('1h').then(() => Response.json({})));
  const step = { action: `${S}/debit`, compensate: `${S}/credit` };
  await cluster.run(cluster.client.saga({ gid: 'g' }).add(step).submit());
  await cluster.skip('1s');
  answers.delete('/debit');
  await cluster.crashLeader();
  expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
  const call = { gid: 'g', branchId: '01', op: 'action' };
  expect(cluster.calls).toMatchObject([call, call]);
});
