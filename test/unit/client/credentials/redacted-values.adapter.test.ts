// A value that redaction has changed is never used as data.

import { expect, it, onTestFinished, vi } from 'vitest';
import { createRouter, createWorkflow, FailureError, typed } from '../../../../src/client/index.ts';
import { startCluster } from '../../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../../support/outcomes.ts';
import { folderWith } from '../../server/participants/credentials/fixture.ts';

const ACCOUNT = 'shop-eu-prod';
const ID = `accounts/${ACCOUNT}/charges/7`;
const PROBLEM = 'contains the redacted value of the header x-account';
type Charge = Readonly<Record<'id' | 'state', string>>;

async function provider(response: unknown) {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const refunds: string[] = [];
  cluster.serve('http://pay', async (request: Request) => {
    if (request.url.includes('/refunds')) refunds.push(await request.text());
    return Response.json(response, { status: request.url.includes('/ship') ? 409 : 200 });
  });
  return { cluster, refunds };
}

async function pay(
  use: (charge: Charge) => unknown,
  secret = true,
  response: unknown = { id: ID, state: 'paid' },
) {
  const { cluster, refunds } = await provider(response);
  const workflow = createWorkflow({
    name: 'pay',
    run: async (flow) =>
      use(
        await flow.call('charge', {
          url: 'http://pay/charges',
          ...WITH_KEY,
          result: typed<Charge>(),
          compensate: { url: 'http://pay/refunds', inputs: { charge: '/id' }, outcome: ANY_2XX },
        }),
      ),
  });
  const headers = { 'X-Account': { file: folderWith({ id: ACCOUNT }).path('id'), secret } };
  const client = cluster.newClient({ targets: [{ target: 'http://pay', headers }] });
  const onError = vi.fn();
  const worker = client.worker({
    callback: 'http://shop/callback',
    workflows: [workflow],
    onError,
  });
  cluster.serve('http://shop', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  await cluster.skip('1m');
  const record = await cluster.run(client.query('g'));
  return {
    refunds,
    record,
    status: JSON.stringify(await cluster.run(handle.status())),
    result: () => cluster.run(handle.result()),
  };
}

it('a workflow stops when it reads one, and names the header', async () => {
  const { record, status } = await pay(({ id }) => id);
  expect(record?.status).toBe('prepared');
  expect(status).toContain(`/id of the result of step charge ${PROBLEM}`);
});

it('a workflow stops at a result that is redacted as a whole', async () => {
  expect((await pay(String, true, ID)).status).toContain(PROBLEM);
});

it('a workflow that reads other fields goes on', async () => {
  expect(await (await pay(({ state }) => state)).result()).toBe('paid');
});

it('secret: false keeps the value', async () => {
  expect(await (await pay(({ id }) => id, false)).result()).toBe(ID);
});

it("a workflow's refund is not sent with one", async () => {
  const { refunds, record, status } = await pay(() => {
    throw new FailureError('sold out');
  });
  expect([refunds, record?.status]).toEqual([[], 'aborting']);
  expect(status).toContain(PROBLEM);
});

it("a saga's refund is not sent with one", async () => {
  const { cluster, refunds } = await provider({ id: 'accounts/[redacted header x-account]/7' });
  const saga = cluster
    .newClient()
    .saga({ gid: 'g' })
    .add({
      action: 'http://pay/charges',
      compensate: 'http://pay/refunds',
      payload: {},
      ...WITH_KEY,
      compensateOutcome: ANY_2XX,
      compensateInputs: { charge: { path: '/id' } },
    })
    .add({ action: 'http://pay/ship', compensate: '' });
  await cluster.run(saga.submit());
  await cluster.skip('1m');
  expect(refunds).toEqual([]);
  expect(JSON.stringify(await cluster.run(cluster.newClient().query('g')))).toContain(PROBLEM);
});
