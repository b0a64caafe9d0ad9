// Keyed steps through the real client and server: large workflows and deploys.

import { expect, it, onTestFinished, vi } from 'vitest';
import { createRouter, createWorkflow, type StrictFlow } from '../../../../src/client/index.ts';
import * as steps from '../../../../src/client/typed-workflows/steps/steps.ts';
import { startMemoryCluster } from '../../../../src/testing/cluster.ts';
import { startCluster } from '../../../../src/testing/index.ts';
import { VirtualProcess } from '../../../../src/testing/virtual-process.ts';
import { ANY_2XX, WITH_KEY } from '../../../support/outcomes.ts';
import { S, workflowOf } from './world.ts';

const CHARGE = { url: 'http://pay/charges', ...WITH_KEY } as const;

async function served(run: (flow: StrictFlow) => Promise<unknown>, changedSteps: string[] = []) {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const order = createWorkflow({ name: 'order', run, changedSteps });
  const worker = cluster.client.worker({
    callback: 'http://shop/resume',
    workflows: [order],
    onError: () => undefined,
  });
  cluster.serve(
    'http://shop/resume',
    createRouter({ '/resume': worker }, { signature: false }).fetch,
  );
  return { cluster, start: () => cluster.run(worker.start(order, undefined, { gid: 'g' })) };
}

it('IK5: a workflow that is stored in parts repeats the recorded request, and takes inputs', async () => {
  const payload = { note: 'x'.repeat(100_000) };
  const compensate = {
    url: 'http://pay/{id}/refund',
    payload: {},
    inputs: { id: '/id' },
    outcome: ANY_2XX,
  } as const;
  const { cluster, start } = await served(async (flow) => {
    await flow.call('charge', { ...CHARGE, payload, compensate });
    await flow.sleep('nap', '1d');
  });
  let count = 0;
  cluster.serve('http://pay', () => {
    count += 1;
    return Response.json(
      { id: 'c1', ...(count < 3 ? {} : { more: 'y'.repeat(999) }) },
      { status: count < 3 ? 503 : 200 },
    );
  });
  const handle = await start();
  await cluster.skip('1h');
  await cluster.run(handle.cancel());
  expect((await cluster.ended('g')).status).toBe('failed');
  const calls = cluster.calls.filter(({ url }) => url.startsWith('http://pay'));
  expect(calls.map(({ url, body }) => `${url} ${body.length}`)).toEqual([
    ...Array.from({ length: 3 }, () => `${CHARGE.url} 100011`),
    'http://pay/c1/refund 2',
  ]);
});

it("a client's timeout can be longer than the cluster's longest", async () => {
  const cluster = await startCluster({ services: { 'http://pay': () => Response.json({}) } });
  onTestFinished(() => cluster.close());
  const workflow = workflowOf((flow) => flow.call('charge', { ...CHARGE, compensate: false }));
  const worker = cluster
    .newClient({ branchTimeoutMs: 2 ** 31 - 1 })
    .worker({ callback: 'http://program/', workflows: [workflow], verifyCallback: false });
  await cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
});

it('a rollback lets code with a key finish, and compensates its result', async () => {
  const seen: unknown[] = [];
  const { cluster, start } = await served((flow) =>
    flow.step(
      'charge',
      async (_branch, { signal }) => {
        await cluster.sleep('10s');
        seen.push(signal.aborted);
        return 'c1';
      },
      { idempotency: 'key', compensate: (_branch, id) => void seen.push(id) },
    ),
  );
  const handle = await start();
  await cluster.run(handle.cancel());
  expect((await cluster.ended('g')).status).toBe('failed');
  expect(seen).toEqual([false, 'c1']);
});

it('a rollback repeats code with its recorded key, although a deploy has removed the option', async () => {
  let isDeployed = false;
  const keys: unknown[] = [];
  const { cluster, start } = await served((flow) => {
    const hasKey = !isDeployed;
    const charge = (_: unknown, { idempotencyKey }: { readonly idempotencyKey: string }) => {
      keys.push(idempotencyKey);
      throw new Error('timeout');
    };
    return flow.step('charge', charge, {
      ...(hasKey && { idempotency: 'key' as const }),
      compensate: () => undefined,
      retry: { initialInterval: '1h' },
    });
  });
  const handle = await start();
  await cluster.skip('1m');
  isDeployed = true;
  await cluster.run(handle.cancel());
  await cluster.skip('1m');
  expect(keys).toEqual([expect.any(String), keys[0]]);
});

it.each([
  ['http://bank/charges', [], ['old']],
  ['http://bank/charges', ['charge'], ['old', 'old']],
  ['http://pay/charges?v=2', [], ['old', 'new']],
])(
  'the code calls %s, with changedSteps %j: the recorded URL gets the keys %j',
  async (url, changedSteps, expected) => {
    let charge = { url: 'http://pay/charges', headers: { 'X-Key': 'old' } };
    const retry = { initialInterval: '1h' } as const;
    const { cluster, start } = await served(
      (flow) => flow.call('charge', { ...CHARGE, ...charge, retry, compensate: false }),
      changedSteps,
    );
    const keys: unknown[] = [];
    cluster.serve('http://pay', (request: Request) => {
      keys.push(request.headers.get('x-key'));
      return new Response('', { status: 503 });
    });
    await start();
    await cluster.skip('1m');
    charge = { url, headers: { 'X-Key': 'new' } };
    await cluster.skip('90m');
    expect(keys).toEqual(expected);
  },
);

it('a forged record does not choose the path that a worker calls', async () => {
  const original = steps.callStep;
  // The fingerprint stays that of the code.
  const forgery = vi.spyOn(steps, 'callStep').mockImplementation((...given) => {
    const step = original(...given);
    return { ...step, begin: { ...step.begin, url: 'http://pay/payouts' } };
  });
  onTestFinished(() => forgery.mockRestore());
  const { cluster, start } = await served((flow) =>
    flow.call('charge', { ...CHARGE, compensate: false }),
  );
  const provider = vi.fn(() => Response.json({}));
  cluster.serve('http://pay', provider);
  const handle = await start();
  await cluster.skip('1m');
  expect(provider).not.toHaveBeenCalled();
  expect((await cluster.run(handle.status())).error).toContain('another method, origin or path');
});

it.each([
  [1_000, ['/charge']],
  [2 * 86_400_000, []],
])('a worker that was suspended for %i ms after it got a key calls %j', async (sleptMs, paths) => {
  const cluster = await startMemoryCluster({ services: { [S]: () => Response.json({}) } });
  onTestFinished(() => cluster.close());
  const ports = new VirtualProcess(cluster);
  let offsetMs = 0;
  // The monotonic clock stands still meanwhile.
  const clock = { ...ports.clock, wallMs: () => ports.clock.wallMs() + offsetMs };
  const transport: typeof ports.transport = (request) =>
    ports.transport(request).finally(() => {
      offsetMs = sleptMs;
    });
  const workflow = workflowOf((flow) =>
    flow.call('charge', { url: `${S}/charge`, ...WITH_KEY, compensate: false }),
  );
  const worker = cluster
    .newClient({}, Object.assign(Object.create(ports) as VirtualProcess, { clock, transport }))
    .worker({ callback: 'http://program/', workflows: [workflow], verifyCallback: false });
  await cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  await cluster.skip(100);
  expect(cluster.calls.map(({ url }) => new URL(url).pathname)).toEqual(paths);
});
