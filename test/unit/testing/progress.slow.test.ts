// An exploration tries its failures on a signal-with-start, and on a client that waits for progress.

import { expect, it } from 'vitest';
import { createRouter, createWorkflow, repeatable, typed } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';

const cart = createWorkflow({
  name: 'cart',
  signals: { add: repeatable(typed<string>()) },
  progress: typed<string[]>(),
  async run(flow) {
    const items = [await flow.waitFor('add')];
    flow.setProgress(items);
    await flow.call('reserve', { url: 'http://stock/reserve', compensate: false });
    flow.setProgress([...items, ...(await flow.closeSignal('add')), 'reserved']);
  },
});

it('no failure sends the signal twice, or loses the last value', async () => {
  const seen = new Set<string>();
  await explore({
    withoutReceipts: ['http://stock'],
    setup(cluster) {
      cluster.serve('http://stock', () => Response.json({}));
      const options = { callback: 'http://shop/resume', workflows: [cart], verifyCallback: false };
      cluster.serve(
        'http://shop',
        createRouter({ '/resume': cluster.client.worker(options) }, { signature: false }).fetch,
      );
    },
    async transaction({ client }) {
      const options = { gid: 'g', callback: 'http://shop/resume', id: 'event' };
      const handle = await client.signalWithStart(cart, undefined, 'add', 'lamp', options);
      seen.add(String(await handle.waitForProgress((items) => items.length > 1)));
    },
    invariant: () => seen.size <= 1,
    depth: 1,
  });
  expect([...seen]).toEqual(['lamp,reserved']);
});
