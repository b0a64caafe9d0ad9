import { setTimeout as realDelay } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  createWorkflow,
  FailureError,
  InvalidRequestError,
  typed,
} from '../../../src/client/index.ts';
import { type ClusterOptions, startCluster } from '../../../src/testing/index.ts';

const DAY_MS = 86_400_000;
const headers = { 'assent-barrier': 'none' };
const ok = () => Response.json({}, { headers });
const status = (code: number) => () => new Response('{}', { status: code, headers });
const step = (name: string) => ({
  action: `http://bank/${name}`,
  compensate: `http://bank/undo-${name}`,
  payload: { name },
});

async function started(options: ClusterOptions = { services: { 'http://bank': ok } }) {
  const cluster = await startCluster(options);
  onTestFinished(() => cluster.close());
  const paths = () => cluster.calls.map(({ url }) => new URL(url).pathname);
  return { cluster, client: cluster.client, paths };
}

describe('the engine', () => {
  it('runs a saga without any time passing', async () => {
    const { cluster, client, paths } = await started();
    const before = cluster.now();
    await client.saga({ gid: 'g', waitResult: true }).add(step('a')).add(step('b')).submit();
    expect(paths()).toEqual(['/a', '/b']);
    expect(cluster.calls[0]).toMatchObject({ gid: 'g', op: 'action', body: '{"name":"a"}' });
    expect(cluster.now()).toEqual(before);
  });

  it('reads responses as a node does', async () => {
    const { cluster, client, paths } = await started();
    const moved = { status: 307, headers: { location: '/moved' } };
    cluster.serve('http://bank/a', () => new Response(null, moved));
    cluster.serve('http://bank/b', () => Response.json({ dtm_result: 'FAILURE' }, { headers }));
    await client.saga({ gid: 'g' }).add(step('a')).add(step('b')).submit();
    expect(await cluster.ended('g')).toMatchObject({ status: 'failed' });
    expect(paths()).toEqual(['/a', '/moved', '/b', '/undo-b', '/undo-a']);
  });

  it('validates requests as a node does, with the given settings', async () => {
    const { client } = await started({ settings: { 'transactions.rowsMax': 10 } });
    const saga = client.saga();
    for (const name of 'abcdef') saga.add(step(name));
    await expect(saga.submit()).rejects.toBeInstanceOf(InvalidRequestError);
  });

  it('serves topics', async () => {
    const { cluster, client, paths } = await started();
    await client.subscribe({ topic: 'a/b', url: 'http://bank/listen' });
    await client.msg({ gid: 'g' }).addTopic('a/b', {}).submit();
    await cluster.ended('g');
    await client.deleteTopic('a/b');
    expect(paths()).toEqual(['/listen']);
  });

  it('repeats the call whose result a crashed leader had not recorded', async () => {
    const { cluster, client, paths } = await started();
    const restore = cluster.serve('http://bank/a', () => cluster.sleep('1s').then(ok));
    await client.saga({ gid: 'g' }).add(step('a')).submit();
    await cluster.skip(0);
    restore();
    await cluster.crashLeader();
    expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
    expect(paths()).toEqual(['/a', '/a']);
    await cluster.skip('1h');
    await cluster.crashLeader();
    expect(await client.queryStatus('g')).toBe('succeed');
  });
});

describe('time', () => {
  it('VT1, VT2: fires what is due in order, each at its time', async () => {
    const { cluster, client } = await started();
    const startMs = Date.now();
    const delays = [2 * DAY_MS, 90_000, 4 * DAY_MS, DAY_MS];
    for (const ms of delays) {
      await client
        .msg({ delaySeconds: ms / 1000 })
        .add({ action: `http://bank/${ms}` })
        .submit();
    }
    await cluster.skip('3d');
    const due = [90_000, DAY_MS, 2 * DAY_MS];
    expect(cluster.calls.map(({ url }) => url)).toEqual(due.map((ms) => `http://bank/${ms}`));
    expect(cluster.calls.map(({ atMs }) => Math.round(atMs / 1000) * 1000)).toEqual(due);
    expect(Math.round((cluster.now().getTime() - startMs) / DAY_MS)).toBe(3);
  });

  it('retries with the backoff of a node', async () => {
    const { cluster, client } = await started();
    cluster.serve('http://bank/a', () => (cluster.calls.length < 4 ? status(503)() : ok()));
    await client.saga({ gid: 'g' }).add(step('a')).submit();
    await cluster.ended('g');
    expect(cluster.calls.map(({ atMs }) => Math.round(atMs / 1000))).toEqual([0, 20, 60, 140]);
  });

  it('stands still while a handler, a TCC function or a step does real I/O', async () => {
    const slow = () => realDelay(20).then(ok);
    const { cluster, client, paths } = await started({ services: { 'http://bank': slow } });
    const branch = { try: 'http://bank/try', confirm: 'http://bank/yes', cancel: 'http://bank/no' };
    await cluster.run(
      client.tcc((tcc) => realDelay(20).then(() => tcc.callBranch(branch)), { gid: 'g' }),
    );
    await cluster.ended('g');
    const workflows = client.workflows({ callback: 'http://bank/resume' });
    workflows.register('w', async (run) => {
      const waiting = run.newBranch().call({ url: 'http://bank/call' });
      await Promise.all([waiting, run.newBranch().do(() => realDelay(60, 'done'))]);
      return 'ok';
    });
    await cluster.run(workflows.execute('w', 'w1'));
    expect(paths()).toEqual(['/try', '/yes', '/call']);
    expect(cluster.calls.map(({ atMs }) => atMs < 1000)).toEqual([true, true, true]);
  });

  it('stands still while the function given to run does real I/O', async () => {
    const { cluster, client } = await started();
    const status = await cluster.run(async () => {
      await client.msg({ gid: 'g', delaySeconds: 60 }).add({ action: 'http://bank/a' }).submit();
      await realDelay(20);
      return client.queryStatus('g');
    });
    expect(status).toBe('submitted');
  });

  it('stands still while the cluster writes a long response', async () => {
    const { cluster, client } = await started();
    const msg = client.msg({ gid: 'g', delaySeconds: 60 });
    for (let count = 0; count < 1_000; count += 1)
      msg.add({ action: 'http://bank/a', payload: count });
    await msg.submit();
    const before = cluster.now();
    expect((await cluster.run(() => client.query('g')))?.branches).toHaveLength(1_000);
    expect(cluster.now()).toEqual(before);
  });

  it('times a call out whose handler sleeps, and keeps the lease of a slow step', async () => {
    const { cluster, client, paths } = await started();
    cluster.serve('http://bank/a', () => cluster.sleep('5s').then(ok));
    await client.saga({ gid: 'g' }).add(step('a')).submit();
    await cluster.skip('4s');
    expect((await client.query('g'))?.lastError).toContain('did not answer within 3000 ms');
    cluster.serve('http://bank/a', ok);
    const workflows = client.workflows({ callback: 'http://bank/resume' });
    workflows.register('w', async (run) => {
      await run.newBranch().do(() => cluster.sleep('2m').then(() => undefined));
      throw new FailureError('no');
    });
    await expect(cluster.run(workflows.execute('w', 'w1'))).rejects.toBeInstanceOf(FailureError);
    expect(paths()).toEqual(['/a', '/a']);
  });

  it('VT3: lets a typed workflow wait three days', async () => {
    const { cluster, client, paths } = await started();
    const order = createWorkflow({
      name: 'order',
      signals: { approval: typed<boolean>() },
      async run(flow) {
        await flow.step('slow', () => realDelay(20), {
          retry: { maxAttempts: 1 },
          compensate: false,
        });
        await flow.call('a', { url: 'http://bank/a', compensate: { url: 'http://bank/undo' } });
        if (await flow.waitFor('approval', { timeout: '3d' })) return 'approved';
        throw new FailureError('not approved');
      },
    });
    const worker = client.worker({ callback: 'http://orders/resume', workflows: [order] });
    cluster.serve('http://orders', async ({ url }) => {
      const { body, ...head } = await worker.serveCallback(url);
      return new Response(body, head);
    });
    const [late, timely] = [
      await worker.start(order, undefined),
      await worker.start(order, undefined),
    ];
    await cluster.skip('71h');
    await timely.signal('approval', true);
    expect(await timely.result()).toBe('approved');
    await expect(cluster.run(late.result())).rejects.toBeInstanceOf(FailureError);
    expect(paths().filter((path) => path !== '/resume')).toEqual(['/a', '/a', '/undo']);
    expect(Math.round((cluster.calls.at(-1)?.atMs ?? 0) / 60_000)).toBe(72 * 60);
  });

  it('says why it cannot bring what is waited for', async () => {
    const services = { 'http://bank': status(503) };
    const { cluster, client } = await started({ services, patience: 50 });
    await expect(cluster.ended('g')).rejects.toThrow('g has not begun, and nothing is scheduled');
    await expect(cluster.run(new Promise(() => undefined))).rejects.toThrow('nothing is scheduled');
    await client.saga({ gid: 'g' }).add(step('a')).submit();
    await expect(cluster.ended('g', { within: '1h' })).rejects.toThrow(
      'g has not ended in the time',
    );
    cluster.serve('http://bank', () => new Promise<Response>(() => undefined));
    await expect(cluster.skip('1d')).rejects.toThrow(
      'the handler of POST http://bank/a has worked',
    );
  });
});

describe('retention', () => {
  it.each([
    ['24.2h', {}],
    ['400d', {}],
    ['7.01d', { 'retention.finishedMs': 7 * DAY_MS }],
  ] as const)('is over after one skip of %s, and the gid is new again', async (time, settings) => {
    const { cluster, client, paths } = await started({ services: { 'http://bank': ok }, settings });
    const submit = () => client.saga({ gid: 'g' }).add(step('a')).submit();
    await submit();
    await cluster.skip(time);
    expect(await client.query('g')).toBeUndefined();
    expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
    cluster.serve('http://bank/a', status(409));
    await submit();
    await cluster.crashLeader();
    expect(await cluster.ended('g')).toMatchObject({ status: 'failed' });
    expect(paths().at(-1)).toBe('/undo-a');
  });

  it('lasts a day', async () => {
    const { cluster, client } = await started();
    await client.saga({ gid: 'g' }).add(step('a')).submit();
    await cluster.skip('23.9h');
    expect(await client.queryStatus('g')).toBe('succeed');
  });
});

describe('bad input', () => {
  it('lets no call leave the process', async () => {
    const { cluster, client } = await started();
    await client
      .saga({ gid: 'g' })
      .add({ action: 'http://127.0.0.1:1/a', compensate: '' })
      .submit();
    await cluster.skip(0);
    expect((await client.query('g'))?.lastError).toContain('the test has no service at');
    const tryAt = (url: string) =>
      client.tcc((tcc) => tcc.callBranch({ try: url, confirm: '', cancel: '', barrier: false }), {
        branchProtocol: 'grpc',
      });
    await expect(tryAt('http://127.0.0.1:1/try')).rejects.toThrow('the test has no service at');
    await expect(tryAt('127.0.0.1:1/a.B/C')).rejects.toThrow('gRPC is not available');
    expect(() => cluster.serve('http://a', 'http://example.invalid')).toThrow('on loopback');
  });

  it('names what is wrong', async () => {
    const { cluster, client } = await started();
    await expect(cluster.skip('3 days' as never)).rejects.toThrow("like '30s'");
    await expect(startCluster({ service: {} } as never)).rejects.toThrow('option "service"');
    await expect(startCluster({ settings: { 'no.such': 1 } })).rejects.toThrow('no.such');
    expect(() => cluster.serve('bank', ok)).toThrow('needs an HTTP URL');
    expect(() => cluster.serve('http://a', {} as never)).toThrow('must be a Fetch handler');
    await cluster.close();
    await expect(cluster.skip(1)).rejects.toThrow('closed');
    await expect(client.query('g')).rejects.toThrow('closed');
  });
});
