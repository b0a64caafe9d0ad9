// A worker whose process runs only while it serves a request (serverless.ts SL1 to SL3).

import { expect, it, onTestFinished, vi } from 'vitest';
import {
  createRouter,
  createWorkflow,
  FailureError,
  type Workflow,
} from '../../../../src/client/index.ts';
import { explore } from '../../../../src/testing/index.ts';
import { S, status, undoable, workflowOf, world } from './world.ts';

const callback = 'http://program/callback';

/** Each request gets a new instance, which stops dead with its response. */
async function host(...workflows: Workflow[]) {
  const at = await world();
  const { cluster } = at;
  const durationsMs: number[] = [];
  const instance = () => cluster.newClient().worker({ callback, workflows, serverless: true });
  cluster.serve('http://program', async (request) => {
    const [worker, beganMs] = [instance(), cluster.now().getTime()];
    const response = await createRouter({ '/callback': worker }, { signature: false }).fetch(
      request,
    );
    worker.halt();
    durationsMs.push(cluster.now().getTime() - beganMs);
    return response;
  });
  const request = <T>(serve: (worker: ReturnType<typeof instance>) => Promise<T>): Promise<T> => {
    const worker = instance();
    return cluster.run(serve(worker).finally(() => worker.halt()));
  };
  const takes = (path: string, ms: number) =>
    at.answers.set(path, () => cluster.sleep(ms).then(status(200)));
  const unanswered = () => cluster.calls.filter((call) => call.status !== 200);
  return { ...at, durationsMs, request, takes, unanswered };
}

it('SL1: loses no run after a start, a signal or a callback', async () => {
  const workflow = workflowOf(async (flow) => {
    await flow.call('a', undoable('a'));
    await flow.waitFor('go');
    await flow.call('b', undoable('b'));
  });
  const at = await host(workflow);
  at.takes('/a', 100);
  at.takes('/b', 100);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  // Far less than a lease.
  await at.cluster.skip('1s');
  await at.request((worker) => worker.handle(workflow, 'g').signal('go', null));
  expect((await at.cluster.ended('g', { within: '1s' })).status).toBe('succeed');
  expect([at.calls(), at.callbacks()]).toEqual([['action a', 'action b'], 2]);
});

it('SL1: compensates in code after a cancellation', async () => {
  const undone: string[] = [];
  const workflow = workflowOf(async (flow) => {
    const compensate = () => at.cluster.sleep('100ms').then(() => undone.push('a'));
    await flow.step('a', () => 1, { compensate });
    await flow.waitFor('go');
  });
  const at: Awaited<ReturnType<typeof host>> = await host(workflow);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  await at.cluster.skip('1s');
  await at.request((worker) => worker.handle(workflow, 'g').cancel());
  expect((await at.cluster.ended('g', { within: '1s' })).status).toBe('failed');
  expect(undone).toEqual(['a']);
});

it('SL2: spreads a long run over short requests, without a pause or a repeat', async () => {
  const names = Array.from({ length: 20 }, (_, count) => `s${count}`);
  const workflow = workflowOf(async (flow) => {
    for (const name of names) await flow.call(name, undoable('slow'));
  });
  const at = await host(workflow);
  at.takes('/slow', 900);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  expect((await at.cluster.ended('g', { within: '20s' })).status).toBe('succeed');
  expect(at.calls()).toEqual(names.map((name) => `action ${name}`));
  expect(Math.max(...at.durationsMs)).toBeLessThan(2_900);
});

it('SL2: spreads a long rollback in code too', async () => {
  const names = Array.from({ length: 8 }, (_, count) => `s${count}`);
  const undone: string[] = [];
  const workflow = workflowOf(async (flow) => {
    for (const name of names) {
      const compensate = () => at.cluster.sleep(900).then(() => undone.push(name));
      await flow.step(name, () => 1, { compensate });
    }
    throw new FailureError('no');
  });
  const at: Awaited<ReturnType<typeof host>> = await host(workflow);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  expect((await at.cluster.ended('g', { within: '8s' })).status).toBe('failed');
  expect(undone).toEqual(names.toReversed());
  expect(Math.max(...at.durationsMs)).toBeLessThan(2_900);
});

it('SL2: makes progress although a replay takes longer than a slice', async () => {
  const workflow = workflowOf(async (flow) => {
    await at.cluster.sleep(2_200);
    await flow.call('a', undoable('a'));
  });
  const at: Awaited<ReturnType<typeof host>> = await host(workflow);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  expect((await at.cluster.ended('g', { within: '10s' })).status).toBe('succeed');
});

it('SL2: does not hold a request to poll for a child', async () => {
  const child = createWorkflow({ name: 'child', run: (flow) => flow.sleep('long', '1m') });
  const workflow = workflowOf(async (flow) => {
    await Promise.all(
      Array.from({ length: 110 }, (_, count) =>
        flow.step(`s${count}`, () => 1, { compensate: false }),
      ),
    );
    await flow.executeChild('child', child, undefined);
  });
  const at = await host(workflow, child);
  await at.request((worker) => worker.start(workflow, undefined, { gid: 'g' }));
  expect((await at.cluster.ended('g', { within: '61s' })).status).toBe('succeed');
  expect(Math.max(...at.durationsMs)).toBeLessThan(500);
});

it('SL3: other workflows keep the short timeout of their calls', async () => {
  const workflow = workflowOf(() => Promise.resolve());
  const { cluster } = await world();
  cluster.serve('http://program', () => cluster.sleep('1h').then(status(200)));
  await cluster.run(cluster.client.startWorkflow(workflow, undefined, { gid: 'g', callback }));
  await cluster.skip('1m');
  expect(cluster.calls.length).toBeGreaterThan(1);
});

it.each(['worker', 'client'])(
  'SL3: the cluster waits for a slow step, also of a child, if a %s has started it',
  async (starter) => {
    const child = createWorkflow({
      name: 'child',
      run: (flow) => flow.call('slow', { url: `${S}/slow`, timeout: '2m', compensate: false }),
    });
    const workflow = workflowOf(async (flow) => {
      await flow.call('slow', { url: `${S}/slow`, timeout: '2m', compensate: false });
      await flow.executeChild('child', child, undefined);
    });
    const at = await host(workflow, child);
    at.takes('/slow', 60_000);
    const remote = { gid: 'g', callback, serverless: true };
    await at.request((worker) =>
      starter === 'worker'
        ? worker.start(workflow, undefined, { gid: 'g' })
        : at.cluster.client.startWorkflow(workflow, undefined, remote),
    );
    expect((await at.cluster.ended('g', { within: '125s' })).status).toBe('succeed');
    expect([at.calls(), at.unanswered()]).toEqual([['action slow', 'action slow'], []]);
  },
);

it('checks its callback when it is asked to', async () => {
  const at = await host();
  await at.request((worker) => worker.verify());
  expect(at.callbacks()).toBeGreaterThan(0);
});

it('checks it at the first start only with verifyCallback', async () => {
  const { cluster } = await world();
  cluster.serve('http://program', status(404));
  const workflow = workflowOf(() => Promise.resolve());
  const options = { callback, workflows: [workflow], serverless: true };
  await cluster.run(cluster.client.worker(options).start(workflow, undefined));
  const checking = cluster.client.worker({ ...options, verifyCallback: true });
  await expect(cluster.run(checking.start(workflow, undefined))).rejects.toThrow('cannot resume');
});

it('ends a workflow whatever fails', async () => {
  const workflow = workflowOf(async (flow) => {
    await flow.call('a', undoable('a'));
    await flow.waitFor('go', { timeout: '1h' });
    await flow.step('b', () => 1, { compensate: () => undefined });
  });
  const ends = new Set<string | undefined>();
  await explore({
    withoutReceipts: [S],
    setup(cluster) {
      const worker = cluster.client.worker({ callback, workflows: [workflow], serverless: true });
      cluster.serve(
        'http://program',
        createRouter({ '/callback': worker }, { signature: false }).fetch,
      );
      cluster.serve(S, () => Response.json({}));
      return worker;
    },
    async transaction(_cluster, worker) {
      await (await worker.start(workflow, undefined, { gid: 'g' })).signal('go', null);
    },
    invariant: (_worker, ended) => void ends.add(ended.status),
    depth: 1,
  });
  expect([...ends]).toEqual(expect.arrayContaining(['succeed', 'failed']));
});

it("only warns of a host's variable, so a worker goes on running what it starts", async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => {
    warn.mockRestore();
    vi.unstubAllEnvs();
  });
  const at = await world();
  const workflow = workflowOf((flow) => flow.step('a', () => 1, { compensate: false }));
  const worker = (options: { readonly serverless?: boolean } = {}) =>
    at.cluster.client.worker({
      callback,
      workflows: [workflow],
      verifyCallback: false,
      ...options,
    });
  for (const name of [
    'AWS_LAMBDA_FUNCTION_NAME',
    'VERCEL',
    'K_SERVICE',
    'FUNCTIONS_WORKER_RUNTIME',
  ])
    vi.stubEnv(name, '');
  worker();
  vi.stubEnv('K_SERVICE', 'orders');
  worker({ serverless: false });
  worker({ serverless: true });
  expect(warn).not.toHaveBeenCalled();

  worker();
  await at.cluster.run(worker().start(workflow, undefined, { gid: 'g' }));
  expect((await at.cluster.ended('g', { within: '1s' })).status).toBe('succeed');
  expect(at.callbacks()).toBe(0);
  expect(warn.mock.calls).toEqual([
    [expect.stringMatching(/^K_SERVICE is set.*serverless: true/), 'DtmServerlessWarning'],
  ]);
});

it('takes only a boolean for the option', async () => {
  const { cluster } = await world();
  const options = { callback, serverless: 'false' as never };
  const message = 'serverless must be true or false';
  expect(() => cluster.client.worker({ ...options, workflows: [] })).toThrow(message);
  const workflow = workflowOf(() => Promise.resolve());
  await expect(cluster.client.startWorkflow(workflow, undefined, options)).rejects.toThrow(message);
});
