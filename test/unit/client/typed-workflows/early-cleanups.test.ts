// The cleanups of a workflow that ends before its first run, and what a cleanup learns.

import { expect, it } from 'vitest';
import { FailureError } from '../../../../src/client/index.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

it.each(['a cancellation', 'its timeout'])(
  'DW6: after %s, they run, and no step does',
  async (how) => {
    const at = await bank();
    const seen: boolean[] = [];
    const definition = named('w', async (flow) => {
      flow.onRollback('free', { url: `${S}/free` });
      flow.onRollback('mark', (branch) => void seen.push(branch.effectsRemain));
      await flow.call('debit', undoable('debit'));
      flow.onRollback('late', { url: `${S}/late` });
    });
    const workflow = { ...definition, timeout: '1h' as const };
    const { client } = at.cluster;
    const options = { gid: 'g', callback: 'http://program/assent' };
    const handle = await at.cluster.run(client.startWorkflow(workflow, null, options));
    if (how === 'a cancellation') await at.cluster.run(handle.cancel());
    await at.cluster.skip('2h');
    at.deploy(workflow);
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect([at.calls(), seen]).toEqual([['action free'], [false]]);
  },
);

it('a cleanup after a payout learns that effects remain', async () => {
  const at = await bank();
  at.respond(200);
  const seen: boolean[] = [];
  const urls: string[] = [];
  at.cluster.serve(`${S}/tell`, ({ url }) => Response.json(urls.push(url)));
  const workflow = named('w', async (flow) => {
    flow.onRollback('mark', (branch) => void seen.push(branch.effectsRemain));
    flow.onRollback('tell', { url: `${S}/tell` });
    await flow.call('payout', PIVOT);
    throw new FailureError('no');
  });
  await at.failure(await at.start(workflow));
  expect(seen).toEqual([true]);
  expect(urls).toEqual([expect.stringContaining('cleanup_outcome=unknown')]);
});
