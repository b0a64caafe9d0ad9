// A handler or step that may skip a transaction: the warning, and the option requireIds.

import { expect, it, onTestFinished, vi } from 'vitest';
import { asAttempt } from '../../../src/client/core/attempt.ts';
import type * as DefaultIds from '../../../src/client/core/default-ids.ts';
import {
  AssentClient,
  createClient,
  type DtmClient,
  defineWorkflow,
  repeatable,
  typed,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { gate, started, TCC } from './lib/repeated-calls.ts';
import { S } from './typed-workflows/world.ts';

const step = { action: `${S}/ann`, compensate: '' };
const workflow = defineWorkflow({
  name: 'w',
  input: typed<null>(),
  signals: { deposit: repeatable(typed<number>()) },
  run: () => Promise.resolve(null),
});
const callback = `${S}/callback`;

it('without requireIds, a start without a gid in a call gets one warning', async () => {
  // A module warns once, and the tests of a worker share theirs.
  const fresh = '../../../src/client/core/default-ids.ts?fresh';
  const ids = (await import(fresh)) as typeof DefaultIds;
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
  const send = () => Promise.resolve();
  const start = (gid?: string) => ids.requestId(gid, { missingIds: 'position' }).send(send);
  const trigger = () => ids.requestId(undefined, { target: 'trigger' }).send(send);
  await start();
  await asAttempt(['g'], () => trigger().then(() => start('own')));
  expect(warning.mock.calls).toEqual([]);
  await asAttempt(['g'], () => start());
  await asAttempt(['h'], () => start());
  expect(warning.mock.calls).toEqual([[expect.stringContaining('createClient'), 'DtmWarning']]);
});

it.each([
  ['createClient', createClient, {}, 'USAGE'],
  ['createClient with an undefined requireIds', createClient, { requireIds: undefined }, 'USAGE'],
  ['createClient without requireIds', createClient, { requireIds: false }, 'CANCELLED'],
  ['new AssentClient', (options) => new AssentClient(options), {}, 'CANCELLED'],
])('a start without a gid in a call of %s', async (_, create, options, code) => {
  const client = create({ endpoints: ['http://127.0.0.1:1'], ...options });
  // A start that passes the check ends at this signal, before it connects.
  const signal = AbortSignal.abort();
  const submitted = asAttempt(['g'], () => client.saga().add(step).submit({ signal }));
  await expect(submitted).rejects.toMatchObject({ code, outcome: 'unknown' });
});

it.each<[string, (client: DtmClient) => Promise<unknown>]>([
  ['a saga', (client) => client.saga().add(step).submit()],
  ['a message', (client) => client.msg().add({ action: step.action }).submit()],
  ['a TCC', (client) => client.tcc((tcc) => tcc.callBranch(TCC))],
  ['a workflow', (client) => client.startWorkflow(workflow, null, { callback })],
  [
    "a worker's workflow",
    (client) => client.worker({ callback, workflows: [workflow] }).start(workflow, null),
  ],
  ['a signal', (client) => client.workflow(workflow, 'g').signal('deposit', 1)],
  [
    'a signal with a start',
    (client) => client.signalWithStart(workflow, null, 'deposit', 1, { gid: 'w', callback }),
  ],
])('with requireIds, a handler cannot send %s without an id', async (_, start) => {
  const { cluster, paid, deliver } = await started();
  let error: unknown;
  await deliver(async () => {
    error = await start(cluster.newClient({ requireIds: true })).catch((thrown: unknown) => thrown);
  });
  expect(String(error)).toContain('can be retried');
  expect(error).toMatchObject({ code: 'USAGE', outcome: 'unknown' });
  expect(await paid()).toEqual([]);
});

it('with requireIds, a loop over equal unpaid items pays each once after a crash', async () => {
  const { cluster, paid, deliver } = await started();
  const client = cluster.newClient({ requireIds: true });
  const unpaid = ['item-1', 'item-2'];
  const payNext = async () => {
    await client.saga({ gid: unpaid[0] }).add(step).submit();
    unpaid.shift();
  };
  await deliver(() => payNext().then(() => Promise.reject(new Error('crash'))));
  await deliver(payNext);
  expect(await paid()).toEqual(['ann', 'ann']);
});

it('with requireIds, code that is not repeated still gets random gids', async () => {
  const { cluster, paid } = await started();
  const client = cluster.newClient({ requireIds: true });
  await cluster.run(client.saga().add(step).submit());
  await cluster.run(client.saga().add(step).submit());
  expect(await paid()).toEqual(['ann', 'ann']);
});

it('with requireIds, a handler can trigger a schedule', async () => {
  const { cluster, deliver } = await started();
  const saga = cluster.newClient({ requireIds: true }).saga().add(step);
  const schedule = await cluster.run(saga.schedule({ id: 's', every: '1h', paused: true }));
  expect(await deliver(() => schedule.trigger())).toContain('s@trigger-');
});

it('with the defaults, a trigger needs an id in a handler, and only there', async () => {
  const { cluster, deliver } = await started();
  const saga = cluster.client.saga().add(step);
  await cluster.run(saga.schedule({ id: 's', every: '1h', paused: true }));
  const scheduleOf = (options = {}) =>
    cluster.newClient({ defaults: '1.0', ...options }).schedule('s');
  const schedule = scheduleOf();
  const unnamed = asAttempt(['g'], () => schedule.trigger());
  await expect(unnamed).rejects.toMatchObject({ code: 'USAGE', outcome: 'unknown' });
  expect(await cluster.run(schedule.describe())).toMatchObject({
    queued: 0,
    counts: { started: 0 },
  });

  expect(await deliver(() => schedule.trigger({ id: 'a' }))).toContain('s@trigger-');
  expect(await deliver(() => scheduleOf({ requireIds: false }).trigger())).toContain('s@trigger-');
  expect(await cluster.run(schedule.trigger())).toMatch(/Z-t\d+$/);
});

it('work that outlives its call needs no gid, and its gids are not remembered', async () => {
  const { cluster, paid, deliver } = await started();
  const client = cluster.newClient({ requireIds: true });
  const pay = (options = {}) => client.saga(options).add(step).submit();
  const job = gate();
  const consume = async () => {
    await job.opened;
    await pay();
    await pay({ gid: 'own' });
  };
  const consumers: Promise<void>[] = [];
  await deliver(() => Promise.resolve(consumers.push(consume())));
  job.open();
  await cluster.run(Promise.all(consumers));
  await cluster.skip('3d');
  await cluster.run(pay({ gid: 'own' }));
  expect(await paid()).toEqual(['ann', 'ann', 'ann']);
});

it.each<
  [string, (client: DtmClient, options: { gid: string; callback: string }) => Promise<unknown>]
>([
  ['startWorkflow', (client, options) => client.startWorkflow(workflow, null, options)],
  [
    'signalWithStart',
    (client, options) =>
      client.signalWithStart(workflow, null, 'deposit', 1, { ...options, id: 'a' }),
  ],
])("the gid of a handler's %s is remembered", async (_, start) => {
  const { cluster, deploy, deliver } = await started();
  deploy(workflow);
  const client = cluster.newClient({ requireIds: true });
  const handler = () =>
    start(client, { gid: 'w', callback: 'http://program/assent' }).then(() => 'started');
  expect(await deliver(handler)).toContain('started');
  await cluster.skip('3d');
  expect(await deliver(handler)).toContain('Its retention is over');
});

it("without requireIds, a handler's signalWithStart can reuse its gid after the retention", async () => {
  const { cluster, client, deploy, deliver } = await started();
  deploy(workflow);
  const options = { gid: 'w', callback: 'http://program/assent', id: 'a' };
  const handler = () =>
    client.signalWithStart(workflow, null, 'deposit', 1, options).then(() => 'started');
  expect(await deliver(handler)).toContain('started');
  await cluster.skip('3d');
  expect(await cluster.run(client.query('w'))).toBeUndefined();
  expect(await deliver(handler)).toContain('started');
});

it("the test kit's requireIds is the default of its clients", async () => {
  const cluster = await startCluster({ requireIds: true });
  onTestFinished(() => cluster.close());
  const start = (client: DtmClient) =>
    cluster.run(asAttempt(['g'], () => client.saga().add(step).submit()));
  for (const client of [cluster.client, cluster.newClient()])
    await expect(start(client)).rejects.toMatchObject({ code: 'USAGE' });
  await expect(start(cluster.newClient({ requireIds: false }))).resolves.toBeUndefined();
});
