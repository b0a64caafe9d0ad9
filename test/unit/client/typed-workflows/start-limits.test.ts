// What is too large for a workflow is rejected before it has any effect, in the user's own terms.

import { expect, it, onTestFinished } from 'vitest';
import { createWorkflow, typed } from '../../../../src/client/index.ts';
import { startMemoryCluster } from '../../../../src/testing/cluster.ts';

async function clusterWith(settings: Readonly<Record<string, number>>) {
  const cluster = await startMemoryCluster({ settings });
  onTestFinished(() => cluster.close());
  return cluster;
}

it('a fan-out starts if its journal can hold all slices, and pays nothing otherwise', async () => {
  const cluster = await clusterWith({ 'transactions.rowsMax': 20 });
  let paidCount = 0;
  const payout = createWorkflow({
    name: 'payout',
    input: typed<string>(),
    async run(flow) {
      await flow.step('pay', () => (paidCount += 1), { compensate: false });
    },
  });
  const nightly = createWorkflow({
    name: 'nightly',
    input: typed<number>(),
    async run(flow, length) {
      // Each item fills a slice.
      await flow.fanOut('pay', payout, Array<string>(length).fill('x'.repeat(70_000)));
    },
  });
  const worker = cluster.client.worker({ queue: 'shop', workflows: [nightly, payout] });
  await expect(cluster.run(worker.start(nightly, 7))).rejects.toThrow(
    'step pay:0: this fan-out has 7 slices, and the journal has room for 6',
  );
  expect(paidCount).toBe(0);
  await cluster.run(async () => (await worker.start(nightly, 6)).result());
  expect(paidCount).toBe(6);
});

it('the limit of an input is stated in the bytes of its JSON, and is exact', async () => {
  const cluster = await clusterWith({ 'api.transactionBytesMax': 100_000 });
  const echo = createWorkflow({ name: 'echo', input: typed<string>(), async run() {} });
  const start = (bytes: number) =>
    cluster.run(cluster.client.startWorkflow(echo, 'x'.repeat(bytes - 2), { queue: 'shop' }));
  const message = await start(80_000).then(String, (error: unknown) => String(error));
  const bytesMax = Number(/input .* at most (74\d{3}) bytes, got 80000/.exec(message)?.[1]);
  await expect(start(bytesMax + 1)).rejects.toThrow(`at most ${bytesMax} bytes`);
  await expect(start(bytesMax)).resolves.toHaveProperty('gid');
});
