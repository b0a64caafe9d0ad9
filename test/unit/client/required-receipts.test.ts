// The parts of `requireReceipt` that test/sdk/conformance/cases/receipts.ts does not reach.

import { expect, it, onTestFinished } from 'vitest';
import {
  branchFromQuery,
  createRouter,
  createWorkflow,
  FailureError,
  httpAnswerOf,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { WITH_KEY } from '../../support/outcomes.ts';

/**
 * Each URL first gets two error envelopes, and then the response of a hand-written handler.
 * The cluster knows that the paths `known` send receipts, so it retries them instead of parking.
 */
async function behindEnvelope(...known: readonly string[]) {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const callsOf = (path: string) =>
    cluster.calls.filter(({ url, gid }) => url.endsWith(path) && !gid.startsWith('known'));
  cluster.serve('http://bank', ({ url }) => {
    const isEarlier = url.includes('gid=known');
    if (!isEarlier && callsOf(new URL(url).pathname).length <= 2)
      return Response.json({ code: 500 });
    const answer = httpAnswerOf(undefined, branchFromQuery(url));
    return new Response(answer.body, answer);
  });
  for (const [at, path] of known.entries()) {
    const message = cluster.client
      .msg({ gid: `known-${at}` })
      .add({ action: `http://bank${path}` });
    await cluster.run(message.submit());
    await cluster.ended(message.gid);
  }
  return { cluster, callsOf };
}

it("a cleanup and the cluster's repeat of a pivot count only with a receipt", async () => {
  const { cluster, callsOf } = await behindEnvelope('/tell', '/pay');
  const workflow = createWorkflow({
    name: 'pay',
    timeout: '1m',
    onTimeout: 'cancel',
    async run(flow) {
      const retry = { initialInterval: '1h' } as const;
      const pay = { url: 'http://bank/pay', pivot: true, barrier: true, retry } as const;
      flow.onRollback('tell', { url: 'http://bank/tell', requireReceipt: true });
      if (flow.gid === 'refused') throw new FailureError('no');
      await flow.call('pay', { ...pay, requireReceipt: true });
    },
  });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [workflow] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  await cluster.run(worker.start(workflow, undefined, { gid: 'refused' }));
  await cluster.ended('refused');
  expect(callsOf('/tell')).toHaveLength(3);

  await cluster.run(worker.start(workflow, undefined, { gid: 'slow' }));
  await cluster.ended('slow');
  expect(callsOf('/pay').map(({ from }) => from)).toEqual(['program', 'cluster', 'cluster']);
});

it('a refusal without a receipt does not prove that a step has had no effect', async () => {
  const { cluster } = await behindEnvelope();
  cluster.serve('http://cards', () => Response.json({ code: 500 }, { status: 422 }));
  const workflow = createWorkflow({
    name: 'pay',
    async run(flow) {
      const pay = { url: 'http://cards/pay', refusedBy: [422], retry: { maxAttempts: 1 } };
      await flow.call('pay', { ...pay, compensate: false, requireReceipt: true });
    },
  });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [workflow] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  await expect(cluster.run(handle.result())).rejects.toMatchObject({
    effects: [{ step: 'pay', state: 'in_doubt' }],
  });
});

it('a compensation that a deploy adds counts only with a receipt', async () => {
  const { cluster, callsOf } = await behindEnvelope('/pay', '/refund');
  const deploy = (compensate: false | { url: string }) => {
    const workflow = createWorkflow({
      name: 'pay',
      async run(flow) {
        await flow.call('pay', { url: 'http://bank/pay', compensate, requireReceipt: true });
        await flow.sleep('hold', '1d');
        throw new FailureError('no');
      },
    });
    const worker = cluster.client.worker({ callback: 'http://app/back', workflows: [workflow] });
    cluster.serve('http://app', createRouter({ '/back': worker }, { signature: false }).fetch);
    return () => worker.start(workflow, undefined, { gid: 'g' });
  };
  await cluster.run(deploy(false)());
  await cluster.skip('1h');
  deploy({ url: 'http://bank/refund' });
  await cluster.skip('2d');
  expect(callsOf('/refund')).toHaveLength(3);
});

it('a nested try counts only with a receipt', async () => {
  const { cluster } = await behindEnvelope();
  const nested = cluster.client.tcc(
    ({ gid }) => {
      const branch = branchFromQuery(`http://shop/?gid=${gid}&trans_type=tcc&branch_id=01&op=try`);
      const tcc = cluster.client.tccWithin(branch, { requireReceipt: true });
      return tcc.callBranch({ try: 'http://bank/hold', confirm: '', cancel: '' });
    },
    { gid: 'g' },
  );
  await expect(cluster.run(nested)).rejects.toThrow('without the required receipt');
});

it("a message's receivers count only with a receipt, and its provider needs none", async () => {
  const { cluster, callsOf } = await behindEnvelope('/credit');
  const message = cluster.client
    .msg({ gid: 'g', requireReceipt: true })
    .add({ action: 'http://bank/credit' })
    .add({ action: 'http://bank/provider', ...WITH_KEY });
  await cluster.run(message.submit());
  expect((await cluster.ended('g')).status).toBe('succeed');
  expect([callsOf('/credit').length, callsOf('/provider').length]).toEqual([3, 1]);
});

it('a step with an idempotency key cannot require one', async () => {
  const { cluster } = await behindEnvelope();
  const step = { action: 'http://bank/pay', ...WITH_KEY, requireReceipt: true } as const;
  await expect(cluster.run(cluster.client.msg().add(step).submit())).rejects.toThrow(
    'require_receipt is not for a step with idempotency',
  );
});
