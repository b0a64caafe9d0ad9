// Steps of presets that outlast a deploy of another SDK, or the lifetime of a key.

import { expect, it, onTestFinished } from 'vitest';
import {
  createRouter,
  createWorkflow,
  type SagaStep,
  stripe,
} from '../../../../src/client/index.ts';
import { startCluster } from '../../../../src/testing/index.ts';

const preset = stripe.at('http://pay');
const PAYMENT = { amount: 900, currency: 'eur' };

async function started() {
  const cluster = await startCluster({ withoutReceipts: ['http://shop'] });
  onTestFinished(() => cluster.close());
  return cluster;
}

const current = (payload: object) => preset.paymentIntent({ payload });
/** The request of 1.0.0-rc.2. */
const former = (payload: object) => ({
  ...current(payload),
  headers: {},
  payload: {
    automatic_payment_methods: { enabled: true, allow_redirects: 'never' },
    ...payload,
    confirm: true,
    error_on_requires_action: true,
    capture_method: 'automatic',
  },
});

it.each(
  [
    {},
    { off_session: true },
    { payment_method_types: ['card'] },
    { allowed_payment_method_types: ['card'] },
  ].flatMap((more) => [
    [more, 'an upgrade', former, current] as const,
    [more, 'a downgrade', current, former] as const,
  ]),
)('a payment with %j keeps its request through %s (PS2)', async (more, _, before, after) => {
  const cluster = await started();
  const requests: unknown[] = [];
  cluster.serve('http://pay', async (request: Request) => {
    requests.push([await request.text(), ...request.headers]);
    return Response.json(
      { id: 'pi_1', status: 'succeeded' },
      { status: requests.length === 1 ? 503 : 200 },
    );
  });
  const order = createWorkflow({
    name: 'order',
    async run(flow) {
      const step = (requests.length === 0 ? before : after)({ ...PAYMENT, ...more });
      await flow.call('pay', { compensate: false, ...step, retry: { initialInterval: '1h' } });
    },
  });
  const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [order] });
  cluster.serve('http://shop', createRouter({ '/resume': worker }, { signature: false }).fetch);
  await cluster.run(worker.start(order, undefined, { gid: 'order' }));
  expect(await cluster.ended('order')).toMatchObject({ status: 'succeed' });
  expect(requests).toEqual([requests[0], requests[0]]);
});

it.each([
  [200, { status: 'requires_payment_method' }, 'failed'],
  [200, { status: 'succeeded' }, 'aborting'],
  [404, { error: { code: 'resource_missing' } }, 'aborting'],
])(
  "after the refund's key has expired, a debit with %i %j leaves its saga %s",
  async (status, body, end) => {
    const cluster = await started();
    let read = () => Response.json({ id: 'pi_1', status: 'processing' });
    let refunds = 0;
    cluster.serve('http://shop', () => new Response(null, { status: 409 }));
    cluster.serve('http://pay', ({ url }: Request) => {
      if (!url.endsWith('/refunds')) return read();
      refunds += 1;
      return Response.json({ error: {} }, { status: 400 });
    });
    const saga = cluster.client
      .saga({ gid: 'order', retryIntervalSeconds: 3_600 })
      .add(preset.saga.paymentIntent({ payload: PAYMENT, acceptPending: true }))
      .add({ action: 'http://shop/ship', compensate: '' });
    await cluster.run(saga.submit());
    await cluster.skip('26h');
    await cluster.crashLeader();
    expect(await cluster.run(cluster.client.query('order'))).toMatchObject({ status: 'aborting' });
    read = () => Response.json(body, { status });
    await cluster.skip('5h');
    expect([(await cluster.run(cluster.client.query('order')))?.status, refunds]).toEqual([end, 1]);
  },
);

it.each([
  ['saga', 0, 'failed'],
  ['saga', 1, 'submitted'],
  ['workflow', 0, 'failed'],
  ['workflow', 1, 'prepared'],
])('an unlisted error leaves a %s with %i lost responses %s (PS1)', async (type, lost, status) => {
  const cluster = await started();
  let count = 0;
  cluster.serve('http://pay', () => {
    count += 1;
    return Response.json({ error: { code: 'new_code' } }, { status: count > lost ? 403 : 504 });
  });
  const order = createWorkflow({
    name: 'order',
    run: (flow) => flow.call('pay', current(PAYMENT)),
  });
  const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [order] });
  cluster.serve('http://shop', createRouter({ '/resume': worker }, { signature: false }).fetch);
  const saga = cluster.client
    .saga({ gid: 'order' })
    .add(preset.saga.paymentIntent({ payload: PAYMENT }));
  if (type === 'saga') await cluster.run(saga.submit());
  else await cluster.run(worker.start(order, undefined, { gid: 'order' }));
  await cluster.skip('1m');
  expect(count).toBeGreaterThan(lost);
  expect(await cluster.run(cluster.client.query('order'))).toMatchObject({ status });
});

const field = { path: '/status', success: ['failed'] } as const;

it.each<[Partial<SagaStep>, string]>([
  [{ undoneIf: { url: 'http://shop/a', field } }, 'host and port of its compensation'],
  [{ undoneIf: { url: 'http://pay/{other}', field } }, 'the placeholder {other}'],
  [{ unlistedErrors: { path: '/code', except: [] } }, 'unlisted_errors.except'],
])('the cluster rejects %j', async (rule, message) => {
  const cluster = await started();
  const step = { ...preset.saga.paymentIntent({ payload: PAYMENT }), ...rule };
  await expect(
    cluster.run(cluster.client.saga({ gid: 'order' }).add(step).submit()),
  ).rejects.toThrow(message);
});
