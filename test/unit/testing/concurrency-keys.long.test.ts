// Concurrency keys as a program sees them. CONCURRENCY_SAGAS sets the size of the last test.

import { expect, it, onTestFinished } from 'vitest';
import {
  createRouter,
  createWorkflow,
  KeyHeldError,
  RefusedError,
  type StrictFlow,
  typed,
  UsageError,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';

const concurrencyKey = 'account:42';
const step = (flow: StrictFlow, name: string) =>
  flow.call(name, { url: `http://s/${name}`, payload: {}, compensate: { url: 'http://s/undo' } });
const waiting = createWorkflow({
  name: 'waiting',
  signals: { go: typed<null>() },
  async run(flow) {
    await step(flow, 'begin');
    await flow.waitFor('go');
    await step(flow, 'end');
    return flow.now().getTime();
  },
});
const impatient = createWorkflow({
  name: 'impatient',
  timeout: '1m',
  run: (flow) => step(flow, 'x'),
});
const keyedChild = createWorkflow({
  name: 'keyed',
  headers: { 'Assent-Options': '{"concurrency_key":"k"}' },
  run: () => Promise.resolve(),
});
const parent = createWorkflow({
  name: 'parent',
  run: (flow) => flow.executeChild('child', keyedChild, undefined),
});

async function shop() {
  const cluster = await startCluster({ withoutReceipts: ['http://s'] });
  onTestFinished(() => cluster.close());
  cluster.serve('http://s', () => Response.json({}));
  const workflows = [waiting, impatient, parent, keyedChild];
  const options = { callback: 'http://app/resume', workflows, onError: () => undefined };
  const worker = cluster.client.worker(options);
  cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
  const saga = (gid: string, more = {}) =>
    cluster.client
      .saga({ gid, concurrencyKey, ...more })
      .add({ action: 'http://s/do', compensate: 'http://s/undo' })
      .submit();
  const trace = () =>
    cluster.calls.flatMap(({ url, gid }) => (url.includes('//s/') ? `${gid} ${url.slice(9)}` : []));
  const holder = await worker.start(waiting, undefined, { gid: 'a', concurrencyKey });
  await cluster.skip('1s');
  return { cluster, worker, saga, trace, holder };
}

it('runs workflows, sagas and messages in the order of their acceptance, through a failover', async () => {
  const { cluster, worker, saga, trace, holder } = await shop();
  const second = await worker.start(waiting, undefined, { gid: 'b', concurrencyKey });
  await saga('c');
  await cluster.client.msg({ gid: 'd', concurrencyKey }).add({ action: 'http://s/tell' }).submit();
  await second.signal('go', null);
  await cluster.crashLeader();
  await cluster.skip('1h');
  expect(trace()).toEqual(['a begin']);
  expect((await second.status()).waitingFor).toBe('the concurrency key account:42');
  const freedMs = cluster.now().getTime();
  await holder.signal('go', null);
  await cluster.ended('d');
  expect(trace()).toEqual(['a begin', 'a end', 'b begin', 'b end', 'c do', 'd tell']);
  expect(await second.result()).toBeGreaterThanOrEqual(freedMs);
});

it('cancels and times out waiters without any call, also after a failover', async () => {
  const { cluster, worker, saga, trace, holder } = await shop();
  const cancelled = await worker.start(waiting, undefined, { gid: 'b', concurrencyKey });
  await worker.start(impatient, undefined, { gid: 'c', concurrencyKey });
  await saga('d', { timeoutToFailSeconds: 60 });
  await saga('e');
  await saga('f');
  await cluster.crashLeader();
  await cancelled.cancel();
  for (let repeat = 0; repeat < 2; repeat += 1) await cluster.client.cancelQueuedSaga('e');
  for (const gid of 'bcde')
    expect(await cluster.ended(gid)).toMatchObject({ status: 'failed', outcome: 'none' });
  await holder.cancel();
  await cluster.ended('f');
  expect(trace()).toEqual(['a begin', 'a undo', 'f do']);
});

it('does not report the cancellation of a saga that has run', async () => {
  const { cluster, saga } = await shop();
  cluster.serve('http://s/do', () => new Response('', { status: 409 }));
  await saga('b', { concurrencyKey: 'free' });
  await cluster.ended('b');
  await expect(cluster.client.cancelQueuedSaga('b')).rejects.toBeInstanceOf(RefusedError);
});

it('a cancellation that comes after the payment does not pass for a rollback', async () => {
  const { cluster, saga } = await shop();
  cluster.serve('http://s/do', () => Response.json({}));
  await saga('b', { concurrencyKey: 'free' });
  await cluster.ended('b');
  await expect(cluster.client.cancelQueuedSaga('b')).rejects.toMatchObject({
    code: 'REFUSED',
    outcome: 'unknown',
  });
});

it('refuses instead of waiting, if asked', async () => {
  const { cluster, worker, saga } = await shop();
  const refusing = { concurrencyKey, onConflict: 'refuse' } as const;
  for (const start of [
    () => saga('b', refusing),
    () => worker.start(waiting, undefined, refusing),
  ]) {
    const error: unknown = await start().catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(KeyHeldError);
    expect(error).toMatchObject({ outcome: 'none', status: 423 });
  }
  expect(await cluster.client.query('b')).toBeUndefined();
});

it('names the cause of a bad key', async () => {
  const { saga } = await shop();
  for (const missing of [undefined, '', 42])
    expect(() => saga('b', { concurrencyKey: missing })).toThrow(UsageError);
  await expect(saga('b', { concurrencyKey: 'a\nb' })).rejects.toThrow('control characters');
  await expect(saga('b', { concurrencyKey: 'x'.repeat(257) })).rejects.toThrow('at most 256');
  await expect(saga('b', { onConflict: 'skip' })).rejects.toThrow('"queue" or "refuse"');
});

it('CK4: gives a child no key', async () => {
  const { cluster, worker } = await shop();
  await expect(worker.start(parent, undefined, { gid: 'p' })).rejects.toThrow(
    'a child cannot have a concurrency key',
  );
  expect(await cluster.client.query('p~child')).toBeUndefined();
});

it('keeps a message behind one whose sender has crashed before its submit', async () => {
  const { cluster, trace } = await shop();
  const tell = (gid: string) =>
    cluster.client.msg({ gid, concurrencyKey: 'order:7' }).add({ action: 'http://s/tell' });
  await tell('paid').prepare('http://s/check');
  await tell('refunded').submit();
  await cluster.ended('refunded');
  expect(trace().slice(1)).toEqual(['paid check', 'paid tell', 'refunded tell']);
});

it('loses no update of read-then-write sagas through failovers and rollbacks', async () => {
  const count = Number(process.env['CONCURRENCY_SAGAS'] ?? 300);
  const accountCount = Math.ceil(count / 100);
  const cluster = await startCluster({ withoutReceipts: ['http://bank'] });
  onTestFinished(() => cluster.close());
  const accounts = Array.from({ length: accountCount }, () => ({ cents: 0, told: [] as number[] }));
  const [read, seen] = [new Map<string, number>(), new Set<string>()];
  cluster.serve('http://bank', async (request) => {
    const { pathname: path, searchParams } = new URL(request.url);
    const gid = searchParams.get('gid')!;
    const number = Number(gid.slice(1));
    const account = accounts[number % accountCount]!;
    await cluster.sleep(1 + (number % 5));
    if (path === '/check' && number % 7 === 0) return new Response('', { status: 409 });
    // As a barrier does.
    if (seen.has(gid + path) || seen.has(`${gid}/restore`)) return Response.json({});
    seen.add(gid + path);
    if (path === '/read') read.set(gid, account.cents);
    if (path === '/write') account.cents = read.get(gid)! + 1;
    if (path === '/restore' && seen.has(`${gid}/write`)) account.cents = read.get(gid)!;
    if (path === '/tell') account.told.push(number);
    return Response.json({});
  });
  const numbers = Array.from({ length: count }, (_, number) => number);
  for (const number of numbers) {
    const options = { concurrencyKey: `account:${number % accountCount}` };
    await cluster.client
      .saga({ gid: `s${number}`, ...options })
      .add({ action: 'http://bank/read', compensate: '' })
      .add({ action: 'http://bank/write', compensate: 'http://bank/restore' })
      .add({ action: 'http://bank/check', compensate: '' })
      .submit();
    await cluster.client
      .msg({ gid: `m${number}`, ...options })
      .add({ action: 'http://bank/tell' })
      .submit();
    if (number % (count / 10) !== 0) continue;
    await cluster.skip(50);
    await cluster.crashLeader();
  }
  for (const number of numbers.slice(-accountCount)) await cluster.ended(`m${number}`);
  for (const [at, account] of accounts.entries()) {
    const told = numbers.filter((number) => number % accountCount === at);
    expect(account).toEqual({ told, cents: told.filter((number) => number % 7 !== 0).length });
  }
}, 600_000);
