// A two-phase message in a handler. test/sdk/conformance/cases/orders.ts has the orders of its events.

import Database from 'libsql';
import { expect, it, onTestFinished } from 'vitest';
import {
  type Branch,
  barrierSchema,
  branchFromQuery,
  createRouter,
  createWorkflow,
  FailureError,
  type Msg,
  mongoBarrier,
  serveBranch,
  sqliteBarrier,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { handlerOf } from '../../support/shop.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';

const CHECK = 'http://bank/check';
const ACTION = '?gid=g&trans_type=saga&branch_id=01&op=action';

type Send = (message: Msg, branch: Branch, debit: (branch: Branch) => Promise<unknown>) => unknown;

const within: Send = (message, branch, debit) =>
  message.doAndSubmitWithin(branch, CHECK, () => debit(branch));

const plain: Send = (message, _branch, work) => message.doAndSubmit(CHECK, work);
const byBarrier: Send = (_message, branch, work) => work(branch);

function emptyDatabase() {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE moves (cents)`);
  return database;
}

/** A saga debits 30 and sends a receipt. Its second step responds with `status`. */
async function saga(
  send: Send,
  status: number,
  failures = 0,
  refund: Send = byBarrier,
  period: '1h' | '1d' = '1h',
) {
  const database = emptyDatabase();
  const barrier = sqliteBarrier(database);
  const cluster = await startCluster({
    services: {
      'http://mail': () => Response.json({}),
      'http://ship': () => Response.json({}, { status }),
      [CHECK]: handlerOf((branch) => barrier.queryPrepared(branch)),
    },
  });
  onTestFinished(() => cluster.close());
  let attempts = 0;
  const move = (branch: Branch, cents: number) =>
    barrier.call(branch, () => {
      database.exec(`INSERT INTO moves VALUES (${cents})`);
      attempts += 1;
      if (attempts <= failures) throw new Error('the connection is lost');
    });
  const message = (branch: Branch) =>
    cluster.client.msg({ gid: branch.deriveGid('receipt') }).add({ action: 'http://mail/receipt' });
  const debit = async (branch: Branch) => move(branch, -30);
  cluster.serve(
    'http://bank/debit',
    handlerOf(async (branch) => {
      await send(message(branch), branch, debit);
    }),
  );
  cluster.serve(
    'http://bank/refund',
    handlerOf(async (branch) => {
      await refund(message(branch), branch, async (local) => move(local, 30));
    }),
  );
  await cluster.run(
    cluster.client
      .saga({ gid: 'g' })
      .add({ action: 'http://bank/debit', compensate: 'http://bank/refund' })
      .add({ action: 'http://ship/send', compensate: '' })
      .submit(),
  );
  await cluster.skip(period);
  const to = (path: string) => cluster.calls.filter(({ url }) => url.endsWith(path));
  const record = await cluster.run(cluster.client.query('g'));
  return {
    status: record?.status,
    outcome: record?.outcome,
    moves: database.prepare('SELECT cents FROM moves').pluck().all(),
    receipts: to('/receipt').length,
    checkBacks: to('/check').map((call) => call.status),
    lastResponse: (path: string) => to(path).at(-1)?.response,
  };
}

it('BW1: the compensation undoes the call that has committed the message', async () => {
  expect(await saga(within, 409)).toMatchObject({
    status: 'failed',
    moves: [-30, 30],
    receipts: 1,
  });
});

it('BW2: a retry sends the message after the check-back has aborted it', async () => {
  const end = await saga(within, 200, 4);
  expect(end).toMatchObject({ status: 'succeed', moves: [-30], receipts: 1 });
  expect(end.checkBacks).toContain(409);
});

it('BW2: a retry sends its own payload, after any number of failures', async () => {
  let attempt = 0;
  const send: Send = (message, branch, debit) =>
    within(message.add({ action: 'http://mail/time', payload: ++attempt }), branch, debit);
  const end = await saga(send, 200, 20, byBarrier, '1d');
  expect(end).toMatchObject({ status: 'succeed', moves: [-30], receipts: 1 });
});

it('BW3: a call is no success if a check-back on another database has aborted its message', async () => {
  const other = sqliteBarrier(emptyDatabase());
  let attempts = 0;
  const send: Send = (message, branch) =>
    within(message, branch, async () => {
      other.call(branch, () => 1);
      if (++attempts <= 4) throw new Error('the connection is lost');
    });
  const end = await saga(send, 200);
  expect(end).toMatchObject({ status: 'submitted', receipts: 0 });
  expect(end.lastResponse('/debit')).toContain('has committed, but was aborted');
});

it('BW4: a call does not commit if another sender has submitted its gid', async () => {
  let attempts = 0;
  const send: Send = async (message, branch, debit) => {
    if (++attempts === 1) {
      await message.submit();
      throw new Error('the connection is lost');
    }
    await within(message.add({ action: 'http://mail/payout' }), branch, debit);
  };
  const end = await saga(send, 200);
  expect(end).toMatchObject({ status: 'submitted', moves: [] });
  expect(end.lastResponse('/debit')).toContain('belongs to another call');
});

it('BW4: a repeat with another payload succeeds once its message is submitted', async () => {
  let attempts = 0;
  const send: Send = async (message, branch, debit) => {
    await within(message.add({ action: 'http://mail/time', payload: ++attempts }), branch, debit);
    if (attempts === 1) throw new Error('the connection is lost');
  };
  expect(await saga(send, 200)).toMatchObject({ status: 'succeed', moves: [-30], receipts: 1 });
});

it('BW1: an action that comes after its compensation sends nothing', async () => {
  const send: Send = async (message, branch, debit) => {
    await debit(branchFromQuery('?gid=g&trans_type=saga&branch_id=01&op=compensate'));
    await within(message, branch, debit);
  };
  expect(await saga(send, 200)).toMatchObject({ moves: [], receipts: 0 });
});

it('BW2: an attempt does not commit once the check-back has overtaken it', async () => {
  const barrier = sqliteBarrier(emptyDatabase());
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const query = 'trans_type=msg&branch_id=00&op=msg';
  expect(() => barrier.queryPrepared(branchFromQuery(`?gid=m&${query}`))).toThrow(FailureError);
  const branch = branchFromQuery(ACTION);
  const message = cluster.client.msg({ gid: 'm' }).add({ action: 'http://mail/receipt' });
  const sent = message.doAndSubmitWithin(branch, CHECK, async () => barrier.call(branch, () => 1));
  await expect(cluster.run(sent)).rejects.toThrow('was aborted by its check-back');
});

it('a refusal after doAndSubmit does not pass for a stored refusal', async () => {
  const barrier = sqliteBarrier(emptyDatabase());
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const served = serveBranch(ACTION, async () => {
    const message = cluster.client.msg().add({ action: 'http://mail/receipt' });
    await message.doAndSubmit(CHECK, async (local) => barrier.call(local, () => 1));
    throw new FailureError('no funds');
  });
  expect(await cluster.run(served)).toMatchObject({
    status: 409,
    headers: { 'assent-barrier': 'none' },
  });
});

it('only the first of two simultaneous barrier calls takes the message', async () => {
  const barrier = mongoBarrier(new MemoryMongo());
  const send: Send = (message, branch) =>
    within(message, branch, () =>
      Promise.all([1, 2].map(() => barrier.call(branch, () => Promise.resolve()))),
    );
  expect(await saga(send, 200)).toMatchObject({ status: 'succeed', receipts: 1, checkBacks: [] });
});

it('a function without a barrier call sends nothing, and says so', async () => {
  const end = await saga((message, branch) => within(message, branch, async () => 1), 200);
  expect(end).toMatchObject({ status: 'submitted', receipts: 0 });
  expect(end.lastResponse('/debit')).toContain('has made no barrier call');
});

it('BF3: a barrier skips the work of doAndSubmit, and the outcome says so', async () => {
  const end = await saga(plain, 409);
  expect(end).toMatchObject({ status: 'failed', outcome: 'unknown', moves: [-30] });
});

it.each<[string, Send, number[]]>([
  ['with a doAndSubmit of its own', plain, [-30, 30]],
  ['without a barrier', () => undefined, [-30]],
])('a compensation %s counts as undoing the work of doAndSubmit', async (_, refund, moves) => {
  const end = await saga(plain, 409, 0, refund);
  expect(end).toMatchObject({ status: 'failed', outcome: 'none', moves });
});

it.each([
  [true, [{ gid: 'g', step: 'debit', state: 'done' }]],
  [false, []],
])('BF3 in the code of a workflow (the compensation has a barrier: %s)', async (has, effects) => {
  const barrier = sqliteBarrier(emptyDatabase());
  const cluster = await startCluster({ services: { 'http://mail': () => Response.json({}) } });
  onTestFinished(() => cluster.close());
  const workflow = createWorkflow({
    name: 'pay',
    async run(flow) {
      const message = cluster.client.msg({ gid: 'receipt' }).add({ action: 'http://mail/receipt' });
      const debit = () => message.doAndSubmit(CHECK, async (local) => barrier.call(local, () => 1));
      await flow.step('debit', debit, {
        async compensate(branch) {
          if (has) barrier.call(branch, () => 1);
        },
      });
      throw new FailureError('no stock');
    },
  });
  const worker = cluster.client.worker({ callback: 'http://app/callback', workflows: [workflow] });
  cluster.serve('http://app', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  const error = await cluster.run(handle.result().catch((thrown: unknown) => thrown));
  expect(error).toMatchObject({ effects });
});

it("doAndSubmit before the handler's own call leaves that call to the compensation", async () => {
  const send: Send = async (message, branch, debit) => {
    await message.doAndSubmit(CHECK, debit);
    await debit(branch);
  };
  expect(await saga(send, 409)).toMatchObject({ outcome: 'none', moves: [-30, -30, 30] });
});
