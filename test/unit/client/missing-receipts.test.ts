// A service without a barrier executes every attempt, so a success without a receipt is repeated
// only if the service is known to send receipts.

import { describe, expect, it, onTestFinished } from 'vitest';
import { ReceiptRoutes } from '../../../src/client/branches/receipt-routes.ts';
import {
  createRouter,
  createWorkflow,
  type StrictFlow,
  typed,
  type Workflow,
} from '../../../src/client/index.ts';
import { startMemoryCluster } from '../../../src/testing/cluster.ts';
import { CLUSTER_URL } from '../../../src/testing/messages.ts';

const PAY = 'http://bank/pay';
const FINE = 'http://bank/fine';

/** The next `bareCount` responses of PAY have no receipt. */
async function bank(bareCount = Number.POSITIVE_INFINITY) {
  const cluster = await startMemoryCluster();
  onTestFinished(() => cluster.close());
  cluster.node.failsWithoutReceipt = false;
  const gateway = { bareCount };
  cluster.serve('http://bank', ({ url }) => {
    const isBare = url.startsWith(PAY) && gateway.bareCount > 0;
    if (isBare) gateway.bareCount -= 1;
    return Response.json({}, { headers: isBare ? {} : { 'assent-barrier': 'none' } });
  });
  const deploy = (workflow: Workflow) => {
    const options = {
      callback: 'http://app/back',
      verifyCallback: false,
      onError: () => undefined,
    };
    const worker = cluster.newClient().worker({ ...options, workflows: [workflow] });
    cluster.serve('http://app', createRouter({ '/back': worker }, { signature: false }).fetch);
    return worker;
  };
  return {
    cluster,
    gateway,
    deploy,
    payments: () => cluster.calls.filter(({ url }) => url === PAY).length,
    /** The workflow's status after an hour. */
    run: async (run: (flow: StrictFlow) => Promise<unknown>, gid = 'g') => {
      const workflow = createWorkflow({ name: 'w', run });
      const handle = await cluster.run(deploy(workflow).start(workflow, undefined, { gid }));
      await cluster.skip('1h');
      return await cluster.run(handle.status());
    },
    tcc: (more = {}, client = cluster.client) =>
      cluster.run(
        client.tcc((tcc) => tcc.callBranch({ try: PAY, confirm: FINE, cancel: FINE, ...more })),
      ),
  };
}

describe('a try', () => {
  it('fails at its first success without a receipt', async () => {
    const at = await bank();
    await expect(at.tcc()).rejects.toThrow('withoutReceipts');
    expect(at.payments()).toBe(1);
  });

  it('is retried without a count if it declares a barrier', async () => {
    const at = await bank(5);
    await at.tcc({ barrier: true });
    expect(at.payments()).toBe(6);
  });

  it('is retried by a client that has seen a receipt from its route, and by no other', async () => {
    const at = await bank(0);
    await at.tcc();
    at.gateway.bareCount = 5;
    await expect(at.tcc({ try: `${PAY}?service=other` })).rejects.toThrow('withoutReceipts');
    await expect(at.tcc({}, at.cluster.newClient())).rejects.toThrow('withoutReceipts');
    await at.tcc();
    expect(at.payments()).toBe(7);
  });
});

it('a client knows the 1,024 routes that it has used last', () => {
  const routes = new ReceiptRoutes();
  for (let count = 0; count < 1_024; count += 1) routes.add(`${PAY}/${count}`);
  expect(routes.has(`${PAY}/0`)).toBe(true);
  routes.add(PAY);
  expect([0, 1, 2].map((count) => routes.has(`${PAY}/${count}`))).toEqual([true, false, true]);
});

describe("a worker's call", () => {
  const undo = { url: FINE };

  it.each([
    { compensate: undo },
    { compensate: undo, retry: { maxAttempts: 1 } },
    { compensate: undo, retry: { maxAttempts: 3 } },
    { compensate: undo, retry: { maxAttempts: 3 }, optional: true },
    { pivot: true },
    { pivot: true, retry: { maxAttempts: 1 } },
  ] as const)('with %j is executed once by a service without receipts', async (options) => {
    const at = await bank();
    const { status } = await at.run((flow) => flow.call('pay', { url: PAY, ...options }));
    expect([at.payments(), status === 'succeed']).toEqual([1, false]);
  });

  it('is retried once its route has sent an empty receipt', async () => {
    const at = await bank(0);
    const pay = (flow: StrictFlow) => flow.call('pay', { url: PAY, compensate: false });
    await at.run(pay, 'first');
    at.gateway.bareCount = 5;
    expect([(await at.run(pay)).status, at.payments()]).toEqual(['succeed', 7]);
  });

  it('is retried if it only reads', async () => {
    const at = await bank(5);
    const read = { url: PAY, readOnly: true, requireReceipt: true } as const;
    const { status } = await at.run((flow) => flow.call('read', read));
    expect([status, at.payments()]).toEqual(['succeed', 6]);
  });
});

describe('a workflow that began without the mark', () => {
  async function begun(at: Awaited<ReturnType<typeof bank>>, workflow: Workflow, input: unknown) {
    const data = Buffer.from(JSON.stringify(input)).toString('base64');
    const start = {
      gid: 'g',
      trans_type: 'workflow',
      query_prepared: 'http://app/back',
      custom_data: JSON.stringify({ data, name: workflow.name }),
      run: 'first',
      events: [{ type: 'suspend', retries: [] }],
    };
    await at.cluster.run(
      at.cluster.network.deliver({
        from: 'program',
        method: 'POST',
        url: new URL('/api/dtmsvr/startWorkflow', CLUSTER_URL),
        headers: [['content-type', 'application/json']],
        body: Buffer.from(JSON.stringify(start)),
      }),
    );
    at.deploy(workflow);
    return async () => {
      await at.cluster.skip('1h');
      return await at.cluster.run(at.cluster.client.workflow(workflow, 'g').status());
    };
  }

  const payer = createWorkflow({
    name: 'w',
    input: typed<null>(),
    run: (flow) => flow.call('pay', { url: PAY, compensate: false }),
  });

  it('has its call parked at the first success without a receipt', async () => {
    const at = await bank();
    const { status } = await (await begun(at, payer, null))();
    expect([status, at.payments()]).toEqual(['running', 1]);
  });

  it.each(['', '"cluster_version":19,'])(
    'RU8: takes no step while its view has %j',
    async (field) => {
      const at = await bank(0);
      const { network } = at.cluster;
      network.intercept = async (sent) => {
        const response = await network.deliver(sent);
        const body = response.body.toString().replace(/"cluster_version":\d+/, `${field}"other":0`);
        return { ...response, body: Buffer.from(body) };
      };
      const later = await begun(at, payer, null);
      expect([(await later()).error, at.payments()]).toEqual([
        expect.stringContaining('assent upgrade finalize'),
        0,
      ]);
      network.intercept = undefined;
      expect([(await later()).status, at.payments()]).toEqual(['succeed', 1]);
    },
  );

  it.each([
    ['tryCancel', 'running'],
    ['cancel', 'failed'],
  ] as const)(
    'ends as onTimeout %s says once it has continued as new',
    async (onTimeout, status) => {
      const at = await bank(0);
      at.cluster.serve('http://books', () => new Response('', { status: 503 }));
      const subscription = createWorkflow({
        name: 'w',
        input: typed<boolean>(),
        onTimeout,
        async run(flow, isFirst) {
          if (isFirst) await flow.continueAsNew(false);
          await flow.call('pay', { url: PAY, pivot: true });
          await flow.call('book', {
            url: 'http://books',
            compensate: false,
            retry: { maxAttempts: 1 },
          });
        },
      });
      expect((await (await begun(at, subscription, true))()).status).toBe(status);
    },
  );
});
