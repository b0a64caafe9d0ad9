// `explore` cancels a workflow in the way that the workflow has chosen.

import { expect, it } from 'vitest';
import { createRouter, createWorkflow } from '../../../src/client/index.ts';
import { explore, type Failure, type TestCluster } from '../../../src/testing/index.ts';

function payThenBook(onTimeout: 'cancel' | 'tryCancel', isChild: boolean) {
  const payout = createWorkflow({
    name: 'payout',
    onTimeout,
    async run(flow) {
      await flow.call('pay', { url: 'http://ledger/pay', pivot: true, barrier: true });
      await flow.call('book', { url: 'http://ledger/book', compensate: false });
    },
  });
  const nightly = createWorkflow({
    name: 'nightly',
    onTimeout,
    run: (flow) => flow.executeChild('payout', payout, undefined),
  });
  return explore({
    withoutReceipts: ['http://ledger'],
    depth: 1,
    allow: ({ kind }: Pick<Failure, 'kind'>) => kind === 'cancel',
    setup(cluster: TestCluster) {
      const paths = new Set<string>();
      cluster.serve('http://ledger', ({ url }) => {
        paths.add(new URL(url).pathname);
        return Response.json({});
      });
      return paths;
    },
    transaction(cluster: TestCluster) {
      const workflows = [payout, nightly];
      const worker = cluster.client.worker({ callback: 'http://app/resume', workflows });
      cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
      return worker.start(isChild ? nightly : payout, undefined, { gid: 'g' });
    },
    invariant: (paths: Set<string>) => paths.has('/pay') === paths.has('/book'),
  });
}

it.each([false, true])(
  'an all-or-nothing payout is always booked; as a child: %s',
  async (isChild) => {
    expect((await payThenBook('tryCancel', isChild)).runs).toBeGreaterThan(1);
  },
);

it('a plain cancellation lets the payout be booked too', async () => {
  expect((await payThenBook('cancel', false)).runs).toBeGreaterThan(1);
});
