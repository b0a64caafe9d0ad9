// The refusals that `explore` injects must count where a step requires a receipt.

import { expect, it } from 'vitest';
import { branchHandler, createRouter, createWorkflow } from '../../../src/client/index.ts';
import { explore, type TestCluster } from '../../../src/testing/index.ts';

const DEBIT = 'http://bank/debit';
const CREDIT = 'http://bank/credit';
const UNDO = 'http://bank/undo';

const transfer = createWorkflow({
  name: 'transfer',
  async run(flow) {
    await flow.call('debit', { url: DEBIT, compensate: { url: UNDO }, requireReceipt: true });
    await flow.call('credit', { url: CREDIT, compensate: { url: UNDO }, requireReceipt: true });
  },
});

function saga({ client }: TestCluster): Promise<unknown> {
  return client
    .saga({ gid: 'transfer-1', requireReceipt: true })
    .add({ action: DEBIT, compensate: UNDO })
    .add({ action: CREDIT, compensate: UNDO })
    .submit();
}

function workflow(cluster: TestCluster): Promise<unknown> {
  const worker = cluster.client.worker({ callback: 'http://shop/callback', workflows: [transfer] });
  cluster.serve('http://shop', createRouter({ '/callback': worker }, { signature: false }));
  return worker.start(transfer, undefined, { gid: 'transfer-1' });
}

it.each([
  ['saga', saga],
  ['workflow', workflow],
])('rolls back a %s that requires receipts, once for each refused step', async (_, transaction) => {
  const statuses: unknown[] = [];
  await explore({
    depth: 1,
    allow: ({ kind }) => kind === 'refusal',
    setup(cluster) {
      const handler = branchHandler(async () => {});
      const routes = { '/debit': handler, '/credit': handler, '/undo': handler };
      cluster.serve('http://bank', createRouter(routes, { signature: false }));
    },
    transaction,
    invariant: (_state, { status }) => void statuses.push(status),
  });
  expect(statuses).toEqual(['succeed', 'failed', 'failed']);
});
