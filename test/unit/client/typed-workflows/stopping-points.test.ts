// What does not move a pending ending to an earlier or a later stopping point.

import { expect, it } from 'vitest';
import { operatorOf } from './operator.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { undoable, workflowOf } from './world.ts';

it('a timeout does not replace a pending cancellation, which stops the next pivot', async () => {
  const at = await bank();
  at.respond(200);
  const instalments = named('w', async (flow) => {
    await flow.call('first', PIVOT);
    await flow.sleep('month', '2h');
    await flow.call('second', PIVOT);
  });
  const handle = await at.start({ ...instalments, timeout: '1h' });
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'pending' });
  await at.cluster.skip('3h');
  expect([(await at.operator.read()).state.status, at.count('/payout')]).toEqual(['failed', 1]);
});

it('a commit that a deploy has added between two pivots does not cover the second', async () => {
  const at = await bank();
  at.respond(200);
  const version = (hasCommit: boolean) =>
    named('w', async (flow) => {
      await flow.call('fee', PIVOT);
      if (hasCommit) await flow.commit();
      await flow.call('payout', PIVOT);
      await flow.sleep('clearing', '1h');
      await flow.sleep('settlement', '1h');
      await flow.call('book', undoable('book'));
    });
  const handle = await at.start(version(false));
  at.deploy(version(true));
  await at.cluster.skip('90m');
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'pending' });
  expect([(await at.cluster.ended('g')).status, at.count('/book')]).toEqual(['succeed', 1]);
});

it('a wait is no stopping point while its signal is on the way to the function', async () => {
  const at = await bank();
  at.respond(200);
  const order = workflowOf(async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.commit();
    await flow.waitFor('go');
    await flow.call('deliver', undoable('deliver'));
  });
  await at.cluster.run(at.deploy(order).start(order, undefined, { gid: 'g' }));
  await at.cluster.skip('1h');
  const program = operatorOf(at, 'http://program');
  await program.pause();
  await at.operator.signal('go', null);
  expect(await at.cluster.run(at.cluster.client.workflow(order, 'g').cancel())).toEqual({
    state: 'pending',
  });
  await program.resume();
  expect([(await at.cluster.ended('g')).status, at.count('/deliver')]).toEqual(['succeed', 1]);
});
