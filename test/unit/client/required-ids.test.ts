// Code that can be retried must give its transactions, signals and triggers ids.

import { expect, it } from 'vitest';
import { asAttempt } from '../../../src/client/core/attempt.ts';
import {
  type AssentClient,
  Branch,
  createWorkflow,
  repeatable,
  typed,
} from '../../../src/client/index.ts';
import { gate, started, TCC } from './lib/repeated-calls.ts';
import { S } from './typed-workflows/world.ts';

const step = { action: `${S}/ann`, compensate: '' };
const workflow = createWorkflow({
  name: 'w',
  input: typed<null>(),
  signals: { deposit: repeatable(typed<number>()) },
  run: () => Promise.resolve(null),
});
const callback = `${S}/callback`;

it.each<[string, (client: AssentClient) => Promise<unknown>]>([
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
])('a handler cannot send %s without an id', async (_, start) => {
  const { cluster, paid, deliver } = await started();
  let error: unknown;
  await deliver(async () => {
    error = await start(cluster.client).catch((thrown: unknown) => thrown);
  });
  expect(String(error)).toMatch(/can be retried.*let its open calls and workflows finish/);
  expect(error).toMatchObject({ code: 'USAGE', outcome: 'unknown' });
  expect(await paid()).toEqual([]);
});

it('a loop over equal unpaid items pays each once after a crash', async () => {
  const { cluster, paid, deliver } = await started();
  const client = cluster.client;
  const unpaid = ['item-1', 'item-2'];
  const payNext = async () => {
    await client.saga({ gid: unpaid[0] }).add(step).submit();
    unpaid.shift();
  };
  await deliver(() => payNext().then(() => Promise.reject(new Error('crash'))));
  await deliver(payNext);
  expect(await paid()).toEqual(['ann', 'ann']);
});

it('code that is not repeated still gets random gids', async () => {
  const { cluster, paid } = await started();
  const client = cluster.client;
  await cluster.run(client.saga().add(step).submit());
  await cluster.run(client.saga().add(step).submit());
  expect(await paid()).toEqual(['ann', 'ann']);
});

it('a trigger needs an id in a handler, and only there', async () => {
  const { cluster, deliver } = await started();
  const saga = cluster.client.saga().add(step);
  await cluster.run(saga.schedule({ id: 's', every: '1h', overlap: 'skip', paused: true }));
  const schedule = cluster.client.schedule('s');
  const unnamed = asAttempt(['g'], () => schedule.trigger());
  await expect(unnamed).rejects.toMatchObject({ code: 'USAGE', outcome: 'unknown' });
  expect(await cluster.run(schedule.describe())).toMatchObject({
    queued: 0,
    counts: { started: 0 },
  });

  expect(await deliver(() => schedule.trigger({ id: 'a' }))).toContain('s@trigger-');
  expect(await cluster.run(schedule.trigger())).toMatch(/Z-t\d+$/);
});

it('work that outlives its call needs no gid, and its gids are not remembered', async () => {
  const { cluster, paid, deliver } = await started();
  const client = cluster.client;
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
  [string, (client: AssentClient, options: { gid: string; callback: string }) => Promise<unknown>]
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
  const client = cluster.client;
  const handler = () =>
    start(client, { gid: 'w', callback: 'http://program/assent' }).then(() => 'started');
  expect(await deliver(handler)).toContain('started');
  await cluster.skip('3d');
  expect(await deliver(handler)).toContain('Its retention is over');
});

it('derives the same gid as the other SDKs, and cuts its prefix between characters', () => {
  const derive = (gid: string, op = 'action') =>
    new Branch({ gid, transactionType: 'saga', branchId: '01', op }).deriveGid('fee');
  expect(derive('order-1')).toBe('order-1-24900af8c08195ef0fabcf8aedccb58e');
  expect(derive('order-1', 'compensate')).not.toBe(derive('order-1'));
  expect(derive(`a${'😀'.repeat(20)}`)).toMatch(/^a😀{15}-[\da-f]{32}$/u);
});
