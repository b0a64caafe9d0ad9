// Messages and starts on commit, and late retries, in the test kit. The conformance suite has the
// orders of their events.

import Database from 'libsql';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  Branch,
  barrierSchema,
  branchFromQuery,
  createRouter,
  createWorkflow,
  FailureError,
  httpAnswerOf,
  mongoBarrier,
  redisBarrier,
  serveBranch,
  sqliteBarrier,
  typed,
  UsageError,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { handlerOf } from '../../support/shop.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';

const checkBack = 'http://shop/check';
const MAIL = { action: 'http://mail/send' };
const call = (op: string): string => `?gid=g&trans_type=saga&branch_id=01&op=${op}`;

async function shop() {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE orders (id)`);
  const barrier = sqliteBarrier(database);
  const cluster = await startCluster({
    withoutReceipts: ['http://mail'],
    services: {
      'http://mail': () => Response.json({}),
      [checkBack]: handlerOf((branch) => barrier.queryPrepared(branch)),
    },
  });
  onTestFinished(() => cluster.close());
  return {
    cluster,
    barrier,
    options: { id: 'm', barrier, checkBack },
    save: (): void => void database.exec('INSERT INTO orders VALUES (1)'),
    /** The numbers of orders and of mails, once everything has ended. */
    counts: async (): Promise<number[]> => {
      await cluster.skip('1h');
      const mails = cluster.calls.filter(({ url }) => url.startsWith(MAIL.action));
      return [database.prepare('SELECT id FROM orders').all().length, mails.length];
    },
  };
}

it('OI1, OM2: on SQLite, a failed attempt is aborted and uses up nothing', async () => {
  const { cluster, options, save, counts } = await shop();
  const send = (work: () => void) =>
    cluster.run(cluster.client.msg().add(MAIL).sendOnCommit(options, work));
  const failing = (): void => {
    save();
    throw new Error('deadlock');
  };
  await expect(send(failing)).rejects.toThrow('deadlock');
  expect([await send(save), await send(save)]).toMatchObject([
    { kind: 'done' },
    { kind: 'skipped' },
  ]);
  expect(await counts()).toEqual([1, 1]);
  expect(cluster.calls.filter(({ url }) => url.startsWith(checkBack))).toEqual([]);
});

it('OI3: an id under which a prepared message has committed is done', async () => {
  const { cluster, barrier, options, save, counts } = await shop();
  const old = cluster.client.msg({ gid: 'm' }).add(MAIL);
  await cluster.run(old.prepare(checkBack));
  barrier.call(new Branch({ gid: 'm', transactionType: 'msg', branchId: '00', op: 'msg' }), save);
  const sent = cluster.client.msg().add(MAIL).sendOnCommit(options, save);
  expect(await cluster.run(sent)).toMatchObject({ kind: 'skipped' });
  expect(await counts()).toEqual([1, 1]);
});

it('OM1: nothing commits if the cluster rejects the message', async () => {
  const { cluster } = await shop();
  const options = { id: 'm', barrier: mongoBarrier(new MemoryMongo()), checkBack };
  const rejected = cluster.client.msg().sendOnCommit(options, (_, draft) => draft.addTopic('none'));
  await expect(cluster.run(rejected)).rejects.toMatchObject({
    outcome: 'none',
    message: expect.stringContaining('a retry with the id m is safe') as unknown,
  });
  const sent = cluster.client.msg().sendOnCommit(options, (_, draft) => draft.add(MAIL));
  expect(await cluster.run(sent)).toMatchObject({ kind: 'done' });
});

it('a retry with the same message does not send the steps of a failed attempt', async () => {
  const { cluster, counts } = await shop();
  const options = { id: 'm', barrier: mongoBarrier(new MemoryMongo()), checkBack };
  const message = cluster.client.msg();
  const failed = message.sendOnCommit(options, (_, draft) => {
    draft.add(MAIL);
    throw new FailureError('no');
  });
  await expect(cluster.run(failed)).rejects.toThrow(FailureError);
  await cluster.run(message.sendOnCommit(options, (_, draft) => draft.add(MAIL)));
  expect(await counts()).toEqual([0, 1]);
});

it('rejects what it could not send truthfully, and commits nothing', async () => {
  const { cluster, options, save, counts } = await shop();
  const { client } = cluster;
  const onMongo = { ...options, barrier: mongoBarrier(new MemoryMongo()) };
  const onRedis = { ...options, barrier: redisBarrier({ eval: async () => 0 }) as never };
  const outer = client.msg().add(MAIL);
  const misuses: Record<string, () => Promise<unknown>> = {
    'at least one step': () => client.msg().sendOnCommit(onMongo, () => 0),
    'second argument': () => outer.sendOnCommit(onMongo, () => outer.add(MAIL)),
    'add all steps before': () =>
      client
        .msg()
        .add(MAIL)
        .sendOnCommit(options, (_, draft) => {
          save();
          draft.add(MAIL);
        }),
    'Redis has no': () => client.msg().add(MAIL).sendOnCommit(onRedis, save),
    waitResult: () => client.msg({ waitResult: true }).add(MAIL).sendOnCommit(options, save),
    'no gid': () => client.msg({ gid: 'm' }).add(MAIL).sendOnCommit(options, save),
    checkBack: () =>
      client
        .msg()
        .add(MAIL)
        .sendOnCommit({ ...options, checkBack: '' }, save),
    'with a gid': () => client.saga().startOnCommit({ barrier: options.barrier, checkBack }, save),
  };
  for (const [cause, misuse] of Object.entries(misuses)) {
    const error = await cluster.run(misuse().catch((thrown: unknown) => thrown));
    expect(error, cause).toBeInstanceOf(UsageError);
    expect(String(error)).toContain(cause);
  }
  const served = serveBranch(call('action'), () =>
    client.msg().add(MAIL).sendOnCommit(options, save),
  );
  expect((await cluster.run(served)).body).toContain('pass its branch');
  expect(await counts()).toEqual([0, 0]);
});

it('OM3: on SQLite, a workflow starts once with the option input, and its handle works', async () => {
  const { cluster, barrier, save, counts } = await shop();
  const order = createWorkflow({
    name: 'order',
    input: typed<number>(),
    signals: { go: typed<number>() },
    run: async (flow, input) => input + (await flow.waitFor('go')),
  });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [order] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const options = { gid: 'o', barrier, checkBack };
  await expect(worker.startOnCommit(order, options, save)).rejects.toThrow('option input');
  const first = await cluster.run(worker.startOnCommit(order, { ...options, input: 1 }, save));
  const again = await cluster.run(worker.startOnCommit(order, { ...options, input: 2 }, save));
  await cluster.run(first.signal('go', 10));
  expect(await cluster.run(again.result())).toBe(11);
  expect(await counts()).toEqual([1, 0]);
});

it('on SQLite, an async function does not begin, because its later writes would commit alone', async () => {
  const { cluster, barrier, options, save, counts } = await shop();
  const { client } = cluster;
  const order = createWorkflow({ name: 'order', input: typed<number>(), async run() {} });
  const worker = client.worker({ callback: 'http://app/callback', workflows: [order] });
  const saveLater = async () => {
    await Promise.resolve();
    save();
    return 1;
  };
  const saga = client.saga({ gid: 's' }).add({ ...MAIL, compensate: MAIL.action });
  for (const send of [
    () => client.msg().add(MAIL).sendOnCommit(options, saveLater),
    () => saga.startOnCommit({ barrier, checkBack }, saveLater),
    () => worker.startOnCommit(order, { gid: 'o', barrier, checkBack, input: 1 }, saveLater),
  ])
    await expect(cluster.run<unknown>(send())).rejects.toThrow('must not return a promise');
  expect(await counts()).toEqual([0, 0]);
});

it('rejects a call in the function of a barrier, whose rollback would not take it back', async () => {
  const { cluster, counts } = await shop();
  const barrier = mongoBarrier(new MemoryMongo());
  const send = (id: string, work: () => unknown, more = {}) =>
    cluster.client
      .msg()
      .add(MAIL)
      .sendOnCommit({ id, barrier, checkBack, ...more }, work);
  const served = serveBranch(call('action'), (branch) =>
    barrier.call(branch, async () => {
      await send('receipt', () => 0, { branch });
      throw new FailureError('no funds');
    }),
  );
  expect((await cluster.run(served)).body).toContain('cannot be nested');
  const nested = send('outer', () => send('inner', () => 0));
  await expect(cluster.run(nested)).rejects.toThrow('cannot be nested');
  expect(await counts()).toEqual([0, 0]);
});

it('OI4: a commit within the function does not count as done', async () => {
  const { cluster } = await shop();
  const barrier = mongoBarrier(new MemoryMongo());
  const send = (id: string, more = {}) =>
    cluster.client
      .msg()
      .add(MAIL)
      .sendOnCommit({ id, barrier, checkBack, ...more }, async (session) => {
        await session.commitTransaction();
        throw new Error('later');
      });
  await expect(cluster.run(send('m'))).rejects.toThrow();
  await expect(cluster.run(send('m'))).rejects.toThrow('has committed a part');
  const deliver = () => cluster.run(serveBranch(call('action'), (branch) => send('n', { branch })));
  await deliver();
  expect((await deliver()).body).toContain('has committed a part');
});

it('OM3: once the cluster has forgotten a start, its handle says that the result is unknown', async () => {
  const { cluster, barrier, save, counts } = await shop();
  const order = createWorkflow({ name: 'order', input: typed<number>(), run: async () => 0 });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [order] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const starts = [
    () => worker.startOnCommit(order, { gid: 'w', barrier, checkBack, input: 1 }, save),
    () =>
      cluster.client
        .saga({ gid: 's' })
        .add({ ...MAIL, compensate: '' })
        .startOnCommit({ barrier, checkBack }, save),
  ];
  for (const start of starts) {
    const result = async (): Promise<unknown> => await (await start()).result();
    await cluster.run(result());
    await cluster.skip('30d');
    await expect(cluster.run(result())).rejects.toMatchObject({ outcome: 'unknown' });
  }
  expect(await counts()).toEqual([2, 1]);
});

it('LC1: a late step in code is refused, and its code sees only a skip', async () => {
  const { cluster, barrier, save, counts } = await shop();
  for (const op of ['action', 'rollback'])
    barrier.call(branchFromQuery(`?gid=o&trans_type=workflow&branch_id=debit&op=${op}`), () => 0);
  const seen: string[] = [];
  const order = createWorkflow({
    name: 'order',
    async run(flow) {
      const debit = (branch: Branch) => void seen.push(barrier.call(branch, save).kind);
      await flow.step('debit', debit, { compensate: (branch) => barrier.call(branch, save) });
      await flow.call('credit', { url: MAIL.action, compensate: false });
    },
  });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [order] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(order, undefined, { gid: 'o' }));
  await expect(cluster.run(handle.result())).rejects.toThrow('was compensated');
  expect([seen, await counts()]).toEqual([['skipped'], [0, 0]]);
});

it('LC1: a late action is refused in a response that the application makes', async () => {
  const { barrier, save } = await shop();
  barrier.call(branchFromQuery(call('compensate')), save);
  const late = branchFromQuery(call('action'));
  barrier.call(late, save);
  expect(httpAnswerOf(undefined, late).status).toBe(409);
});

it('LC1: a fallback that was compensated is no success of a late retry', async () => {
  const { barrier } = await shop();
  const deliver = async (op: string): Promise<number> => {
    const { status } = await serveBranch(call(op), async (branch) => {
      try {
        barrier.call(branch, () => {
          throw new FailureError('no funds');
        });
      } catch (error) {
        if (!(error instanceof FailureError)) throw error;
      }
    });
    return status;
  };
  const statuses: number[] = [];
  for (const op of ['action', 'action', 'compensate', 'action']) statuses.push(await deliver(op));
  expect(statuses).toEqual([200, 200, 200, 409]);
});

it('an XA branch cannot send on commit', async () => {
  const { cluster } = await shop();
  const branch = branchFromQuery({ gid: 'x', trans_type: 'xa', branch_id: '01', op: 'action' });
  const options = { id: 'm', barrier: mongoBarrier(new MemoryMongo()), checkBack, branch };
  const sent = cluster.client
    .msg()
    .add(MAIL)
    .sendOnCommit(options, () => 0);
  await expect(cluster.run(sent)).rejects.toThrow('an XA branch');
});

it('OM4: on MongoDB, a commit that the majority lacks is no repeat', async () => {
  const { cluster } = await shop();
  const barrier = mongoBarrier(new MemoryMongo());
  const send = () =>
    cluster.run(
      cluster.client
        .msg()
        .add(MAIL)
        .sendOnCommit({ id: 'm', barrier, checkBack }, () => 0),
    );
  await send();
  const majority = vi
    .spyOn(barrier, 'queryPrepared')
    .mockRejectedValueOnce(new Error('no majority'));
  await expect(send()).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
  expect([await send(), majority.mock.calls.length]).toMatchObject([{ kind: 'skipped' }, 2]);
});
