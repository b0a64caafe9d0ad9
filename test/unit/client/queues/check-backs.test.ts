// Check-backs through a queue: which database a message names, and which barrier answers.

import Database from 'libsql';
import { expect, it, vi } from 'vitest';
import {
  type Branch,
  barrierSchema,
  createWorkflow,
  OngoingError,
  sqliteBarrier,
} from '../../../../src/client/index.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const order = createWorkflow({ name: 'order', run: () => Promise.resolve() });
const MAIL = { action: 'http://mail/send' };
const SUCCESS = { dtm_result: 'SUCCESS' };

function newBarrier() {
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  return sqliteBarrier(database);
}

const fakeBarrier = (queryPrepared: (branch: Branch) => Promise<void>) => ({
  databaseId: () => 'id',
  queryPrepared,
});

/** A cluster that accepts every request but a poll at once. */
function acceptingCluster(): ScriptedCluster {
  const cluster = new ScriptedCluster();
  cluster.onRequest = (sent) => sent.route !== 'pollQueue' && sent.respond(SUCCESS);
  return cluster;
}

it('WP4, OI5: only the database that a check-back is addressed to answers it', async () => {
  const cluster = acceptingCluster();
  const [orders, users] = [newBarrier(), newBarrier()];
  const [own, other] = [`db:${orders.databaseId()}`, `db:${users.databaseId()}`];
  cluster.client.worker({ ...cluster.shop, barriers: [users, orders] });
  await cluster.client
    .msg()
    .add(MAIL)
    .sendOnCommit({ id: 'm', barrier: orders, queue: 'shop' }, () => undefined);
  const { gid, query_prepared: address } = cluster.sent('prepare')[0]!.body;
  expect(address).toBe(`queue:shop?barrier=${own}`);
  const poll = await cluster.poll('barriers');
  expect(poll.body).toMatchObject({ barriers: [other, own], workflows: [] });
  await poll.respond({
    work: [
      { id: 'right', gid, barrier: own },
      { id: 'by name', gid, barrier: 'orders' },
      { id: 'unknown', gid, barrier: 'db:other' },
      { id: 'unnamed', gid },
      { id: 'never sent', gid: 'other', barrier: own },
    ],
  });
  const answers = cluster.answers as { id: string; outcome: string }[];
  expect(Object.fromEntries(answers.map(({ id, outcome }) => [id, outcome]))).toEqual({
    right: 'committed',
    'by name': 'error',
    unknown: 'error',
    unnamed: 'error',
    'never sent': 'not_committed',
  });
});

it('WP4: a failure of the database, or an open transaction, is not "not committed"', async () => {
  const cluster = acceptingCluster();
  const seen: Branch[] = [];
  const queryPrepared = (branch: Branch): never => {
    seen.push(branch);
    throw branch.gid === 'open' ? new OngoingError('locked') : new Error('connection refused');
  };
  cluster.client.worker({ ...cluster.shop, barriers: [fakeBarrier(queryPrepared)] });
  const work = ['open', 'down'].map((gid) => ({
    id: gid,
    gid,
    barrier: 'db:id',
    barrier_age: 7_200,
  }));
  await (await cluster.poll('barriers')).respond({ work });
  expect(cluster.answers).toMatchObject([
    { id: 'open', outcome: 'busy' },
    { id: 'down', outcome: 'error', detail: 'connection refused' },
  ]);
  expect(seen[0]).toMatchObject({ branchId: '00', op: 'msg', hints: { ageSeconds: 7_200 } });
  expect(cluster.hidden).toHaveLength(1);
});

it('answers a few check-backs at a time, also while it has no room for workflows', async () => {
  const cluster = new ScriptedCluster();
  let running = 0;
  const queryPrepared = (): Promise<void> => new Promise(() => (running += 1));
  const barriers = [fakeBarrier(queryPrepared)];
  cluster.client.worker({ ...cluster.shop, workflows: [order], barriers, runsMax: 1 });
  await (await cluster.poll()).respond({ work: [{ id: 'w', gid: 'w', workflow: 'order' }] });
  const poll = await cluster.poll('barriers');
  expect(poll.body['room']).toBe(4);
  await poll.respond({
    work: ['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, gid: id, barrier: 'db:id' })),
  });
  expect(running).toBe(4);
  expect(cluster.answers).toMatchObject([{ id: 'e', outcome: 'busy' }]);
});

it('gets its room back from check-backs that fail, or whose database never responds', async () => {
  const cluster = acceptingCluster();
  const queryPrepared = ({ gid }: Branch): Promise<void> =>
    gid === 'down' ? Promise.reject(new Error('connection refused')) : new Promise(() => undefined);
  cluster.client.worker({ ...cluster.shop, barriers: [fakeBarrier(queryPrepared)] });
  const workOf = (...gids: string[]) => gids.map((gid) => ({ id: gid, gid, barrier: 'db:id' }));
  await (await cluster.poll('barriers')).respond({ work: workOf('down') });
  await (await cluster.poll('barriers')).respond({ work: workOf('a', 'b', 'c', 'd') });
  expect(cluster.answers).toMatchObject([{ id: 'down', outcome: 'error' }]);
  await cluster.clock.advance(45_000);
  expect(cluster.sent('pollQueue').at(-1)?.body['room']).toBe(4);
  const timedOut = { outcome: 'error', detail: 'the barrier has not answered within 30 s' };
  expect(cluster.answers.slice(1)).toMatchObject([timedOut, timedOut, timedOut, timedOut]);
});

it('a prepared message can name a queue and a barrier for its check-back', async () => {
  const cluster = acceptingCluster();
  const message = cluster.client.msg({ gid: 'm' }).add(MAIL);
  const barrier = newBarrier();
  await message.prepare({ queue: 'shop', barrier });
  expect(cluster.sent('prepare')).toMatchObject([
    { body: { gid: 'm', query_prepared: `queue:shop?barrier=db:${barrier.databaseId()}` } },
  ]);
});

it("a start on commit names its workflow's queue for the check-back, unless it has a URL", async () => {
  const cluster = acceptingCluster();
  const barrier = newBarrier();
  const worker = cluster.client.worker({
    ...cluster.shop,
    workflows: [order],
    barriers: [barrier],
  });
  const options = { barrier, input: undefined };
  await worker.startOnCommit(order, { ...options, gid: 'a' }, () => undefined);
  const byUrl = { ...options, gid: 'b', queue: 'billing', checkBack: 'http://shop/check' };
  await cluster.client.startOnCommit(order, byUrl, () => undefined);
  const start = (address: string) => ({ body: { query_prepared: address } });
  expect(cluster.sent('prepareStart').map(({ body }) => body)).toMatchObject([
    { query_prepared: `queue:shop?barrier=db:${barrier.databaseId()}`, start: start('queue:shop') },
    {
      query_prepared: `http://shop/check?barrier_db=${barrier.databaseId()}`,
      start: start('queue:billing'),
    },
  ]);
  await expect(
    worker.startOnCommit(order, { ...options, gid: 'c', barrier: newBarrier() }, () => undefined),
  ).rejects.toThrow(/is not among the barriers of this worker/);
});

it.each([
  ['http://shop/check?tenant=7', 'http://shop/check?tenant=7&barrier_db='],
  ['http://shop/check#top', 'http://shop/check?barrier_db='],
])("OI5: the database's id is a parameter of its own in %s", async (checkBack, prefix) => {
  const cluster = acceptingCluster();
  const barrier = newBarrier();
  await cluster.client
    .msg()
    .add(MAIL)
    .sendOnCommit({ id: 'm', barrier, checkBack }, () => undefined);
  expect(cluster.sent('prepare')).toMatchObject([
    { body: { query_prepared: `${prefix}${barrier.databaseId()}` } },
  ]);
});

it('rejects a check-back whose barrier is ambiguous or written by hand', async () => {
  const { client } = new ScriptedCluster();
  const barrier = newBarrier();
  const send = (options: object) =>
    client
      .msg()
      .add(MAIL)
      .sendOnCommit({ id: 'm', barrier, ...options }, () => undefined);
  await expect(send({ queue: 'shop', checkBack: 'http://shop' })).rejects.toThrow(/not both/);
  await expect(send({ checkBack: 'queue:shop?barrier=users' })).rejects.toThrow(/For a queue/);
  await expect(send({})).rejects.toThrow(/unless there is the option queue/);
});

it('OI5: a clone that has got a new id answers nothing for its original', async () => {
  const cluster = acceptingCluster();
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  const barrier = sqliteBarrier(database);
  const original = `db:${barrier.databaseId()}`;
  cluster.client.worker({ ...cluster.shop, barriers: [barrier] });
  const poll = await cluster.poll('barriers');
  database.exec("DELETE FROM barrier WHERE gid = ''");
  await poll.respond({ work: [{ id: 'a', gid: 'm', barrier: original }] });
  expect(cluster.answers).toMatchObject([{ outcome: 'error' }]);
  expect(database.prepare("SELECT 1 FROM barrier WHERE gid = 'm'").all()).toEqual([]);
  await cluster.clock.advance(90_000);
  expect(cluster.sent('pollQueue').at(-1)?.body['barriers']).toEqual([
    `db:${barrier.databaseId()}`,
  ]);
});

it('polls once its database has a table, and says why it cannot before', async () => {
  const cluster = acceptingCluster();
  const [database, lines] = [new Database(':memory:'), [] as string[]];
  const log = (line: string) => void lines.push(line);
  cluster.client.worker({ ...cluster.shop, barriers: [sqliteBarrier(database)], log });
  await cluster.clock.advance(60_000);
  expect([cluster.sent('pollQueue'), lines[0]]).toEqual([
    [],
    expect.stringContaining('no such table'),
  ]);
  database.exec(barrierSchema('sqlite').join(';'));
  await cluster.clock.advance(6_000);
  expect(cluster.sent('pollQueue')).not.toEqual([]);
});

it('answers for its other databases while one is down, and reports that one', async () => {
  const cluster = acceptingCluster();
  const up = newBarrier();
  const down = {
    databaseId: () => Promise.reject(new Error('connection refused')),
    queryPrepared: () => undefined,
  };
  const address = `db:${up.databaseId()}`;
  cluster.client.worker({ ...cluster.shop, barriers: [down, up] });
  const poll = await cluster.poll('barriers');
  expect(poll.body['barriers']).toEqual([address]);
  await poll.respond({ work: [{ id: 'a', gid: 'm', barrier: address }] });
  expect(cluster.answers).toMatchObject([{ id: 'a', outcome: 'not_committed' }]);
  expect(cluster.hidden).toHaveLength(1);
});

it.each([
  ['lies in a gap', "datetime('now', '-90 minutes')", true],
  ['is older than every gap', "datetime('now', '-3 hours')", false],
  ['has no known age', 'NULL', true],
])('OM4: the repeat of a commit that %s, after a restore', async (_, time, isLost) => {
  const cluster = acceptingCluster();
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  const options = { id: 'm', barrier: sqliteBarrier(database), queue: 'shop' };
  const local = vi.fn<() => void>();
  const send = () => cluster.client.msg().add(MAIL).sendOnCommit(options, local);
  await send();
  database.exec(`UPDATE barrier SET create_time = ${time}`);
  const restored = { transaction: null, restore_gaps: [{ min_age: 3_600, max_age: 7_200 }] };
  cluster.onRequest = (sent) => sent.respond(sent.route === 'query' ? restored : SUCCESS);
  const error = await send().then(
    () => '',
    (thrown: unknown) => String(thrown),
  );
  expect(error).toMatch(isLost ? /restored from a backup/ : /^$/);
  expect(local).toHaveBeenCalledOnce();
});
