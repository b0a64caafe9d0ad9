// Copies of a run's requests that arrive after the workflow has continued as new (checkpoint.ts CP5,
// run.ts RU5).

import { expect, it } from 'vitest';
import { createWorkflow, typed } from '../../../../src/client/index.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { connectionReset, type SentRequest } from '../../../../src/testing/messages.ts';
import { undoable, world } from './world.ts';

const billing = createWorkflow({
  name: 'billing',
  input: typed<number>(),
  async run(flow, month): Promise<number> {
    await flow.call('charge', undoable('charge', month));
    await flow.sleep('month', '1h');
    return month < 3 ? await flow.continueAsNew(month + 1) : month;
  },
});

/** Calls `afterContinue` when the first run's last checkpoint is recorded, with its requests. */
async function billed(afterContinue: (requests: readonly SentRequest[]) => Promise<void>) {
  const at = await world();
  if (!(at.cluster instanceof MemoryCluster)) throw new Error('this cluster has no network');
  const { network } = at.cluster;
  await at.cluster.run(at.deploy(billing).start(billing, 1, { gid: 'g' }));
  await at.cluster.skip('30m');
  const requests: SentRequest[] = [];
  network.intercept = async (sent) => {
    if (sent.url.pathname.endsWith('checkpointWorkflow')) requests.push(sent);
    const received = await network.deliver(sent);
    if (sent.body?.includes('"continue"') === true) {
      network.intercept = undefined;
      await afterContinue(requests);
    }
    return received;
  };
  return {
    cluster: at.cluster,
    deliver: (sent: SentRequest) => network.deliver(sent),
    async months() {
      await at.cluster.run(at.cluster.client.workflow(billing, 'g').result());
      expect(at.errors).toEqual([]);
      return at.cluster.calls.filter(({ op }) => op === 'action').map(({ body }) => body);
    },
  };
}

it('charges no month twice if the requests of an earlier run arrive again', async () => {
  const copies: SentRequest[] = [];
  const at = await billed(async (requests) => void copies.push(...requests));
  await at.cluster.skip('1h');
  expect(copies).toHaveLength(2);
  for (const copy of copies) await at.cluster.run(at.deliver(copy));
  expect(await at.months()).toEqual(['1', '2', '3']);
});

it('ends a run that gets the lease of the next one when it repeats its last checkpoint', async () => {
  const at = await billed(async ([first]) => {
    await at.cluster.sleep(100);
    if (first !== undefined) await at.deliver(first);
    throw connectionReset();
  });
  expect(await at.months()).toEqual(['1', '2', '3']);
});
