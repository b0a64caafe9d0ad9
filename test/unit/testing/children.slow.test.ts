// `explore` on workflows with children, and on one that never ends by itself.

import { expect, it } from 'vitest';
import { createRouter, createWorkflow, type StrictFlow, typed } from '../../../src/client/index.ts';
import { explore, type Failure, type TestCluster } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';

const pay = createWorkflow({
  name: 'pay',
  input: typed<string>(),
  signals: { never: typed<null>() },
  async run(flow, seller) {
    await flow.call('transfer', {
      url: 'http://pay/transfers',
      payload: { seller },
      ...WITH_KEY,
      compensate: { url: 'http://pay/reversals', outcome: ANY_2XX },
    });
    if (seller === 'waits') await flow.waitFor('never');
    if (seller === 'throws') throw new Error('no such seller');
  },
});

function payout(run: (flow: StrictFlow) => Promise<unknown>) {
  const workflow = createWorkflow({ name: 'payout', run });
  return {
    depth: 1,
    allow: ({ kind }: Pick<Failure, 'kind'>) => kind === 'key-expiry',
    setup(cluster: TestCluster) {
      const paid: unknown[] = [];
      const routes = {
        'POST /transfers': ({ text }: { text: string }) => ({ id: paid.push(text) }),
        'POST /reversals': () => ({}),
      };
      cluster.provider('http://pay', { routes });
      return paid;
    },
    transaction(cluster: TestCluster) {
      const worker = cluster.client.worker({
        callback: 'http://app/resume',
        workflows: [workflow, pay],
      });
      cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
      return worker.start(workflow, undefined, { gid: 'payout' });
    },
    invariant: (paid: unknown[]) => new Set(paid).size === paid.length,
  };
}

it('leaves a family to an operator when the key of one child has expired', async () => {
  const { summary } = await explore(payout((flow) => flow.fanOut('all', pay, ['ann', 'bob'])));
  expect(summary).toContain('2 left to an operator');
});

it.each([
  ['waits', 'It waits for: the signal never (in payout~all:0~item-1)'],
  ['throws', 'no such seller'],
])('names the child that %s, and not the parent that waits for it', async (seller, text) => {
  const scenario = payout((flow) => flow.fanOut('all', pay, ['ann', seller]));
  await expect(explore({ ...scenario, attemptsMax: 5 })).rejects.toThrow(text);
});

it('explores a workflow without an end up to its cancellation', async () => {
  const scenario = payout(async (flow) => {
    await flow.executeChild('one', pay, flow.now().toISOString());
    await flow.commit();
    await flow.sleep('week', '7d');
    return flow.continueAsNew(undefined);
  });
  const { outcomes } = await explore({
    ...scenario,
    allow: ({ kind }) => kind === 'cancel',
    async transaction(cluster) {
      const handle = await scenario.transaction(cluster);
      await cluster.skip('10d');
      await handle.cancel('enough');
    },
    invariant: (paid) => paid.length <= 2,
  });
  expect(outcomes.succeeded).toBeGreaterThan(0);
  expect(outcomes.rolledBack).toBeGreaterThan(0);
});

it('still reports a gid that never began', async () => {
  const scenario = payout(() => Promise.resolve());
  const transaction = async (cluster: TestCluster): Promise<void> => {
    await scenario.transaction(cluster);
    await cluster.skip('2d');
    await cluster.client.workflow(pay, 'payuot').cancel();
  };
  await expect(explore({ ...scenario, transaction })).rejects.toThrow('with the gid payuot');
});
