// A leap in time ends the leader's lease. Time must not leap again while a call waits for the next one.

import { expect, it } from 'vitest';
import { createRouter, createWorkflow, typed } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';

const order = createWorkflow({
  name: 'order',
  signals: { approval: typed<boolean>() },
  async run(flow) {
    await flow.call('reserve', { url: 'http://shop/reserve', compensate: false });
    await flow.waitFor('approval', { timeout: '3d' });
    await flow.call('charge', { url: 'http://shop/charge', compensate: false });
  },
});

// The jitter of a backoff comes from the gid. With these, a callback is due just as the lease ends.
it.each(['g107', 'g251', 'g339'])(
  '%s ends after outages of a step and its callback',
  async (gid) => {
    const outages: string[] = [];
    await explore({
      seed: '7o-17o',
      withoutReceipts: ['http://shop'],
      setup(cluster) {
        const worker = cluster.client.worker({ callback: 'http://shop/back', workflows: [order] });
        cluster.serve('http://shop', () => Response.json({}));
        cluster.serve(
          'http://shop/back',
          createRouter({ '/back': worker }, { signature: false }).fetch,
        );
        return worker;
      },
      async transaction(_cluster, worker) {
        await (await worker.start(order, undefined, { gid })).signal('approval', true);
      },
      invariant(_worker, { status, failures }) {
        outages.push(...failures.map(({ url }) => url));
        return status === 'succeed';
      },
    });
    expect(outages).toEqual(['http://shop/charge', 'http://shop/back']);
  },
);
