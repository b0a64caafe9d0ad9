// Erasure as a program sees it.

import { expect, it, onTestFinished } from 'vitest';
import {
  AlreadyEndedError,
  createRouter,
  createWorkflow,
  typed,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';

const labels = { customer: 'c-17' };
const label = 'customer=c-17';
const pay = createWorkflow({
  name: 'pay',
  input: typed<string>(),
  run: (flow, path) =>
    flow.call('pay', { url: `http://s/${path}`, compensate: { url: 'http://s/undo' } }),
});
const monthly = createWorkflow({
  name: 'monthly',
  input: typed<number>(),
  signals: { go: typed<null>() },
  async run(flow, month): Promise<void> {
    await flow.fanOut('pay', pay, ['do', 'do']);
    if (month < 3) return flow.continueAsNew(month + 1);
    await flow.waitFor('go');
  },
});
const wide = createWorkflow({
  name: 'wide',
  input: typed<number>(),
  run: (flow, length) => flow.fanOut('n', nothing, Array.from({ length }, String)),
});
const nothing = createWorkflow({
  name: 'nothing',
  input: typed<string>(),
  run: () => Promise.resolve(),
});

async function shop() {
  const cluster = await startCluster({ withoutReceipts: ['http://s'] });
  onTestFinished(() => cluster.close());
  const statuses: Record<string, number> = { '/refuse': 409, '/broken': 500 };
  cluster.serve('http://s', ({ url }) =>
    Response.json({}, { status: statuses[new URL(url).pathname] ?? 200 }),
  );
  const { client } = cluster;
  const workflows = [pay, monthly, wide, nothing];
  const worker = client.worker({
    callback: 'http://app/resume',
    workflows,
    onError: () => undefined,
  });
  cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
  const saga = (gid: string, action: string, more = {}) =>
    client
      .saga({ gid, labels, ...more })
      .add({ action: `http://s/${action}`, compensate: 'http://s/undo' })
      .submit();
  const isErased = async (gid: string) => {
    const { count, notFound } = await client.erase({ gids: [gid], dryRun: true });
    return count + notFound.length === 0;
  };
  return { cluster, client, worker, saga, isErased };
}

it('ER2: keeps the gid and the outcome beyond the retention, so that nothing runs again', async () => {
  const { cluster, client, saga } = await shop();
  await saga('paid', 'do');
  await saga('declined', 'refuse');
  await saga('other', 'do', { labels: { customer: 'c-18' } });
  await cluster.skip('1m');
  expect(await client.erase({ label, dryRun: true })).toMatchObject({ count: 2 });
  expect((await client.query('paid'))?.labels).toEqual(labels);
  expect(await client.erase({ label })).toEqual({ count: 2, blocked: [], notFound: [] });
  expect((await client.query('other'))?.labels).toEqual({ customer: 'c-18' });
  const callCount = cluster.calls.length;
  for (const pause of ['1s', '100d'] as const) {
    await cluster.crashLeader();
    await cluster.skip(pause);
    expect(JSON.stringify(await client.query('paid'))).not.toMatch(/c-17|http:/);
    await expect(saga('paid', 'do')).rejects.toThrow(AlreadyEndedError);
    await expect(saga('paid', 'do')).rejects.toThrow('An operator has erased it');
    await expect(saga('declined', 'do')).rejects.toMatchObject({ ending: 'rolled-back' });
  }
  expect(cluster.calls).toHaveLength(callCount);
  expect(await client.erase({ gids: ['paid', 'unknown'] })).toEqual({
    count: 0,
    blocked: [],
    notFound: ['unknown'],
  });
});

it('EA1, EA3: erases a whole family from any member, and nothing of it while it runs', async () => {
  const { cluster, client, worker, isErased } = await shop();
  const handle = await worker.start(monthly, 1, { gid: 'sub' });
  await cluster.skip('1m');
  const item = 'sub~pay:0~item-1';
  expect(await client.queryStatus(item)).toBe('succeed');
  for (const gid of [item, 'sub~1'])
    expect(await client.erase({ gids: [gid], force: true })).toMatchObject({
      count: 0,
      blocked: [{ gid: 'sub', kind: 'unfinished' }],
    });
  await handle.signal('go', null);
  await cluster.ended('sub');
  // Each of three runs has a slice and two items.
  expect(await client.erase({ gids: [item, 'sub'] })).toMatchObject({ count: 12, blocked: [] });
  const gids = ['sub', 'sub~1', 'sub~2', item, 'sub~2.pay:0', 'sub~3.pay:0~item-0'];
  expect(await Promise.all(gids.map(isErased))).toEqual(gids.map(() => true));
  await expect(handle.result()).rejects.toMatchObject({ ending: 'succeeded' });
  await expect(worker.start(monthly, 1, { gid: 'sub' })).rejects.toThrow(AlreadyEndedError);
});

it('EA1: needs force where steps stand, and then still reports that effects may remain', async () => {
  const { cluster, client, saga } = await shop();
  await saga('fine', 'do');
  await client
    .saga({ gid: 'stands', labels })
    .add({ action: 'http://s/do', compensate: '' })
    .add({ action: 'http://s/refuse', compensate: '' })
    .submit();
  await cluster.skip('1m');
  expect(await client.erase({ label })).toMatchObject({
    count: 1,
    blocked: [{ gid: 'stands', kind: 'needs_force' }],
  });
  expect(await client.erase({ label, force: true })).toMatchObject({ count: 1, blocked: [] });
  await expect(saga('stands', 'do')).rejects.toMatchObject({
    ending: 'failed',
    outcome: 'unknown',
  });
});

it('erases a family that takes several commands', async () => {
  const { cluster, client, worker, isErased } = await shop();
  const count = Number(process.env['ERASED_CHILDREN'] ?? 220);
  await worker.start(wide, count, { gid: 'wide' });
  await cluster.ended('wide');
  const erased = await client.erase({ gids: ['wide'] });
  expect(erased.count).toBe(count + Math.ceil(count / 200) + 1);
  expect(await isErased('wide')).toBe(true);
});

it.each([
  [{}, 'give either gids or a label'],
  [{ gids: ['a'], label }, 'give either gids or a label'],
  [{ label: 'customer' }, 'must be like key=value'],
  [{ label: 'customer= c-17' }, 'no blanks at its ends'],
  [{ label: 'customer=c-17\nc-18' }, 'control characters'],
  [{ label: 'customer=c-17,c-18' }, 'must be like key=value'],
  [{ label: 'customer=c-17,customer=c-18' }, 'only once'],
  [{ gids: ['order-1\r'] }, 'control characters'],
  [{ labels: [label] }, 'labels'],
])('refuses %j, and names the cause', async (options, cause) => {
  const { client } = await shop();
  await expect(client.erase(options)).rejects.toThrow(cause);
});
