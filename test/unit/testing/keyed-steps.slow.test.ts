import { describe, expect, it, onTestFinished } from 'vitest';
import {
  type CallStep,
  createRouter,
  createWorkflow,
  FailureError,
  type StrictFlow,
} from '../../../src/client/index.ts';
import { explore, startCluster, type TestCluster } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import { type Account, CHARGES, ordering, sceneOf } from './payment-scenes.ts';

const REFUND = `${CHARGES}/{id}/refund`;
const LOOKUP = { lookup: { url: 'http://pay/requests/{idempotency_key}' } };
const UUID = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-a[\da-f]{3}-[\da-f]{12}$/;

const charge = (more: Partial<CallStep> = {}): CallStep => ({
  url: CHARGES,
  payload: { card: 'good' },
  ...WITH_KEY,
  refusedBy: [402],
  compensate: { url: REFUND, payload: {}, inputs: { id: '/id' }, outcome: ANY_2XX },
  ...more,
});

const sagaStep = (more: object = {}) => ({
  action: CHARGES,
  compensate: REFUND,
  payload: { card: 'good' },
  ...WITH_KEY,
  compensateOutcome: ANY_2XX,
  refusedBy: [402],
  compensateInputs: { id: { path: '/id' as const } },
  ...more,
});

const ship = (flow: StrictFlow) =>
  flow.call('ship', { url: 'http://shop/ship', compensate: false });

async function withSdk({ provider }: Account, path: string, key: string | undefined) {
  const response = await provider.fetch(CHARGES + path, {
    method: 'POST',
    headers: { 'idempotency-key': key!, 'content-type': 'application/json' },
    body: '{}',
  });
  if (response.status === 402) throw new FailureError('declined');
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.text();
}

describe('under any failure, the customer pays once or not at all', () => {
  const saga = (more: object) => (cluster: TestCluster) =>
    cluster.client
      .saga({ gid: 'order-1', retryLimit: 1 })
      .add(sagaStep(more))
      .add({ action: 'http://shop/ship', compensate: '' })
      .submit();
  const workflow = (more: Partial<CallStep>) =>
    ordering(async (flow) => {
      await flow.call('charge', charge({ retry: { maxAttempts: 2 }, ...more }));
      await ship(flow);
    });
  it.each([
    ['a saga', saga({})],
    ['a saga with a lookup', saga({ idempotency: LOOKUP })],
    ['a call', workflow({ retry: { maxAttempts: 1 } })],
    ['a call with a lookup', workflow({ idempotency: LOOKUP })],
    [
      'code',
      ordering(async (flow, account) => {
        await flow.step(
          'charge',
          async (_, { idempotencyKey }) =>
            JSON.parse(await withSdk(account, '', idempotencyKey)) as { id: number },
          {
            idempotency: 'key',
            retry: { maxAttempts: 1 },
            compensate: (_, paid, { idempotencyKey }) =>
              withSdk(account, `/${paid!.id}/refund`, idempotencyKey),
          },
        );
        await ship(flow);
      }),
    ],
  ])('%s', { timeout: 60_000 }, async (name, transaction) => {
    // A lookup cannot see a call that arrives after its settle time.
    const excluded = name.includes('lookup') ? ['key-expiry', 'late'] : ['key-expiry'];
    const allow = ({ kind }: { kind: string }) => !excluded.includes(kind);
    const { outcomes } = await explore({ ...sceneOf(transaction), depth: 1, allow });
    expect(outcomes.succeeded).toBeGreaterThan(0);
    expect(outcomes.rolledBack).toBeGreaterThan(0);
  });
});

/** A provider whose responses the test chooses. */
async function started(
  respond: (path: string, count: number) => Response | undefined = () => undefined,
) {
  const cluster = await startCluster({ withoutReceipts: ['http://shop/refuse'] });
  onTestFinished(() => cluster.close());
  const calls = () => cluster.calls.filter(({ url }) => url.startsWith('http://pay'));
  let count = 0;
  const serve = () =>
    cluster.serve('http://pay', (request: Request) => {
      count += 1;
      return respond(new URL(request.url).pathname, count) ?? Response.json({ id: 'ch/1' });
    });
  const stop = serve();
  cluster.serve('http://shop/refuse', () => new Response('no', { status: 409 }));
  const start = async (run: (flow: StrictFlow) => Promise<unknown>) => {
    const order = createWorkflow({ name: 'order', run });
    const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [order] });
    const down = cluster.serve(
      'http://shop/resume',
      createRouter({ '/resume': worker }, { signature: false }).fetch,
    );
    return { handle: await cluster.run(worker.start(order, undefined, { gid: 'g' })), down };
  };
  const lines = () => calls().map(({ from, method, url }) => `${from} ${method} ${url}`);
  const keys = () => calls().map(({ headers }) => headers['idempotency-key']);
  const status = async () => (await cluster.run(cluster.client.query('g')))?.status;
  return { cluster, calls, lines, keys, start, serve, stop, status };
}

const REFUSED = { action: 'http://shop/refuse', compensate: '' };
const unavailable = () => new Response('later', { status: 503 });

describe('the requests of a keyed step', () => {
  it('have their own keys, methods and encodings, and no query of dtm', async () => {
    const { cluster, calls, lines } = await started();
    const step = sagaStep({
      payload: { amount: 10, metadata: { note: 'a&b=c' }, tags: ['x'] },
      idempotency: { header: 'PayPal-Request-Id' },
      headers: { 'paypal-request-id': 'shared' },
      method: 'PUT',
      encoding: 'form',
      compensateMethod: 'DELETE',
      compensatePayload: { why: 'rollback' },
    });
    for (const gid of ['g', 'h']) {
      await cluster.run(cluster.client.saga({ gid }).add(step).add(REFUSED).submit());
      await cluster.ended(gid);
    }
    expect(lines().slice(0, 2)).toEqual([
      `cluster PUT ${CHARGES}`,
      `cluster DELETE ${CHARGES}/ch%2F1/refund`,
    ]);
    const [action, refund] = calls();
    expect(action?.body).toBe('amount=10&metadata%5Bnote%5D=a%26b%3Dc&tags%5B0%5D=x');
    expect(action?.headers['content-type']).toBe('application/x-www-form-urlencoded');
    expect(refund?.body).toBe('why=rollback');
    const keys = calls().map(({ headers }) => headers['paypal-request-id']);
    expect(new Set(keys).size).toBe(4);
    for (const key of keys) expect(key).toMatch(UUID);
  });

  it.each([409, 425, 429, 400, 500])(
    'are repeated after %i, whatever the body says',
    async (status) => {
      const { cluster, keys } = await started((_, count) =>
        count < 3 ? new Response('{"dtm_result":"FAILURE"}', { status }) : undefined,
      );
      const step = { action: CHARGES, ...WITH_KEY };
      await cluster.run(cluster.client.msg({ gid: 'g' }).add(step).submit());
      expect((await cluster.ended('g')).status).toBe('succeed');
      expect(keys()).toEqual(Array(3).fill(keys()[0]));
    },
  );

  it.each([
    [{ refusedBy: [409] }, /refused_by must be .* except 401/],
    [{ compensate: `${CHARGES}/{charge}` }, /placeholder \{charge\}; it can have id/],
    [{ compensate: 'http://{id}/refund' }, /without a placeholder in its host/],
    [{ idempotency: { header: 'Host' } }, /idempotency.header must be/],
    [{ idempotency: { lookup: { url: 'http://other/x' } } }, /host and port of its action/],
    [{ idempotency: undefined }, /refused_by is only for a step with idempotency/],
    [{ idempotency: undefined, refusedBy: undefined, method: 'PUT' }, /method .*idempotency/],
    [{ outcome: { ...ANY_2XX, failure: [400] } }, /refused_by lists its statuses/],
  ])('are rejected with %j', async (more, message) => {
    const { cluster } = await started();
    const submit = async () => cluster.client.saga({ gid: 'g' }).add(sagaStep(more)).submit();
    await expect(cluster.run(submit)).rejects.toThrow(message);
  });
});

describe('a rollback', () => {
  it('resolves and compensates a call while its program is down', async () => {
    let isUp = false;
    const { cluster, start, lines, keys, calls } = await started(() =>
      isUp ? undefined : unavailable(),
    );
    const { handle, down } = await start((flow) =>
      flow.call('charge', charge({ encoding: 'form', retry: { initialInterval: '1h' } })),
    );
    await cluster.skip('1m');
    down();
    isUp = true;
    await cluster.run(handle.cancel());
    expect((await cluster.ended('g')).status).toBe('failed');
    expect(lines()).toEqual([
      `program POST ${CHARGES}`,
      `cluster POST ${CHARGES}`,
      `cluster POST ${CHARGES}/ch%2F1/refund`,
    ]);
    expect(keys()[1]).toBe(keys()[0]);
    expect(keys()[2]).not.toBe(keys()[0]);
    expect(calls().map(({ body }) => body)).toEqual(['card=good', 'card=good', '']);
  });

  it('does not compensate an action that its repeat refuses', async () => {
    const { cluster, lines } = await started((_, count) =>
      count < 3 ? unavailable() : new Response('declined', { status: 402 }),
    );
    await cluster.run(cluster.client.saga({ gid: 'g', retryLimit: 1 }).add(sagaStep()).submit());
    expect((await cluster.ended('g')).status).toBe('failed');
    expect(lines()).toEqual(Array(3).fill(`cluster POST ${CHARGES}`));
  });

  it('believes a lookup that finds nothing only after the settle time', async () => {
    const { cluster, calls, status } = await started((path) =>
      path === '/charges' ? unavailable() : Response.json({ code: 'no_charge' }, { status: 404 }),
    );
    const saga = cluster.client.saga({ gid: 'g', retryLimit: 1 });
    await cluster.run(saga.add(sagaStep({ idempotency: LOOKUP })).submit());
    await cluster.skip('4m');
    expect(await status()).toBe('aborting');
    await cluster.skip('2m');
    expect(await status()).toBe('failed');
    expect(calls().map(({ method }) => method)).toEqual(['POST', 'POST', 'GET', 'GET']);
  });
});

describe('past the lifetime of its key', () => {
  it.each(['saga', 'workflow'])('an unknown outcome of a %s is never repeated', async (type) => {
    let isUp = false;
    const { cluster, calls, start, status } = await started(() =>
      isUp ? undefined : unavailable(),
    );
    const idempotency = { lifetime: '1h' as const };
    const saga = cluster.client.saga({ gid: 'g', timeoutToFailSeconds: 7_200 });
    if (type === 'saga') await cluster.run(saga.add(sagaStep({ idempotency })).submit());
    const workflow =
      type === 'saga'
        ? undefined
        : await start((flow) => flow.call('charge', charge({ idempotency })));
    await cluster.skip('1h');
    const { length } = calls();
    expect(length).toBeGreaterThan(3);
    isUp = true;
    await cluster.skip('30m');
    if (workflow) await cluster.run(workflow.handle.cancel());
    await cluster.skip('3d');
    expect(calls()).toHaveLength(length);
    expect(await status()).toBe('aborting');
    expect(JSON.stringify(await cluster.run(cluster.client.query('g')))).toContain(
      `Look up the key ${calls()[0]?.headers['idempotency-key']}`,
    );
  });
});
