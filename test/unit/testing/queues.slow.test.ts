// Workers with a queue in the test kit: skipped time, crashes, and explorations.

import Database from 'libsql';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  barrierSchema,
  createWorkflow,
  mongoBarrier,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import { startMemoryCluster } from '../../../src/testing/cluster.ts';
import { explore, type TestCluster } from '../../../src/testing/index.ts';
import { isPoll } from '../../../src/testing/polls.ts';
import { MemoryMongo } from '../client/lib/memory-mongo.ts';

const reminder = createWorkflow({
  name: 'reminder',
  async run(flow) {
    await flow.sleep('month', '30d');
    return await flow.step('remind', () => 'reminded', { readOnly: true });
  },
});
const workflows = [reminder];

async function start() {
  const cluster = await startMemoryCluster();
  const logged = vi.spyOn(console, 'error');
  onTestFinished(async () => {
    await cluster.close();
    expect(logged).not.toHaveBeenCalled();
    logged.mockRestore();
  });
  return cluster;
}

it('skips 30 days with few polls, and resumes the workflow on time', async () => {
  const cluster = await start();
  let polls = 0;
  cluster.network.intercept = (sent) => {
    if (isPoll(sent)) polls += 1;
    return cluster.network.deliver(sent);
  };
  const worker = cluster.client.worker({ queue: 'shop', workflows });
  const handle = await cluster.run(worker.start(reminder, undefined));
  await cluster.skip(30 * 86_400_000 - 1_000);
  expect(await handle.status()).toMatchObject({ status: 'running' });
  await cluster.skip('2s');
  expect(await handle.status()).toMatchObject({ status: 'succeed' });
  expect(polls).toBeLessThan(100);
});

it('lets no time pass for a worker that only polls, even one that a running function has created', async () => {
  const cluster = await start();
  const before = cluster.now();
  const during = await cluster.run(async () => {
    cluster.client.worker({ queue: 'shop', workflows });
    for (let turns = 0; turns < 100; turns += 1) await new Promise((next) => setImmediate(next));
    return cluster.now();
  });
  expect(during).toEqual(before);
});

it('keeps a workflow for a worker that comes later, through a crash and an outage', async () => {
  const cluster = await start();
  const handle = await cluster.run(
    cluster.client.startWorkflow(reminder, undefined, { queue: 'shop' }),
  );
  await cluster.skip('10d');
  cluster.client.worker({ queue: 'shop', workflows });
  await cluster.skip('1d');
  await cluster.crashLeader();
  await cluster.outage('1h');
  expect(await cluster.run(handle.result())).toBe('reminded');
});

it('says that a workflow without a worker cannot end', async () => {
  const cluster = await start();
  await cluster.run(cluster.client.startWorkflow(reminder, undefined, { queue: 'shop', gid: 'g' }));
  await expect(cluster.ended('g')).rejects.toThrow(/transaction g has not ended/);
});

it('closes a worker before or after its cluster', async () => {
  const cluster = await start();
  const [early, late] = [1, 2].map(() => cluster.client.worker({ queue: 'shop', workflows }));
  await cluster.skip('1s');
  await expect(early?.close()).resolves.toBeUndefined();
  await cluster.close();
  await expect(late?.close()).resolves.toBeUndefined();
});

function shop(cluster: TestCluster, isIdempotent: boolean) {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE orders (id)`);
  const barrier = sqliteBarrier(database);
  const parcels: string[] = [];
  const ship = (): void => {
    if (!isIdempotent || parcels.length === 0) parcels.push('book');
  };
  const order = createWorkflow({
    name: 'order',
    input: typed<number>(),
    async run(flow) {
      await flow.sleep('pause', '1d');
      await flow.step('ship', ship, { compensate: () => void parcels.splice(0) });
    },
  });
  const worker = cluster.client.worker({ queue: 'shop', workflows: [order], barriers: [barrier] });
  const save = (): void => void database.exec('INSERT INTO orders VALUES (1)');
  return {
    place: () => worker.startOnCommit(order, { gid: 'order-1', barrier, input: 1 }, save),
    counts: () => [database.prepare('SELECT id FROM orders').all().length, parcels.length],
  };
}

function exploreShop(isIdempotent: boolean, seen = new Set<string>()) {
  return explore({
    depth: 2,
    allow: ({ kind, url }) =>
      kind === 'early-program-crash' || (url === 'queue:shop' && kind === 'lost-response'),
    setup: (cluster) => shop(cluster, isIdempotent),
    transaction: (_cluster, { place }) => place(),
    invariant({ counts }, { failures }) {
      for (const { text } of failures) seen.add(text);
      const [orders, parcels] = counts();
      expect(parcels).toBe(orders);
    },
  });
}

it('explores lost polls and crashes of a start on commit that has no inbound route', async () => {
  const seen = new Set<string>();
  await exploreShop(true, seen);
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'The response to the poll of queue:shop that has the workflow order is lost.',
      'The response to the poll of queue:shop that has the check-back is lost.',
    ]),
  );
});

it('finds a step that is not idempotent behind a queue', async () => {
  await expect(exploreShop(false)).rejects.toThrow(
    /A worker gets the workflow order from queue:shop/,
  );
});

it('rolls back the open transaction of a start that crashes, and renews its handle', async () => {
  const approval = createWorkflow({
    name: 'approval',
    signals: { go: typed<boolean>() },
    async run(flow) {
      await flow.step('check', () => 1, { readOnly: true });
      await flow.waitFor('go', { timeout: '1h' });
    },
  });
  const crashes = new Set<string | undefined>();
  await explore({
    depth: 1,
    allow: ({ kind }) => kind === 'program-crash',
    setup({ client }) {
      const barrier = mongoBarrier(new MemoryMongo());
      const calls = vi.spyOn(barrier, 'call');
      const worker = client.worker({ queue: 'shop', workflows: [approval], barriers: [barrier] });
      return { barrier, calls, worker };
    },
    async transaction(_cluster, { barrier, worker }) {
      const handle = await worker.startOnCommit(approval, { gid: 'g', barrier }, () => undefined);
      await handle.signal('go', true);
    },
    invariant({ calls }, { failures }) {
      for (const { op } of failures) crashes.add(op);
      expect(calls.mock.settledResults.map(({ type }) => type)).not.toContain('incomplete');
    },
  });
  expect([...crashes]).toEqual(expect.arrayContaining(['prepareStart', 'checkpointWorkflow']));
});
