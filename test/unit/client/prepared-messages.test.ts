// A message that the application prepares and submits itself follows its local transaction.

import Database from 'libsql';
import { expect, it, onTestFinished } from 'vitest';
import {
  Branch,
  barrierSchema,
  DuplicateError,
  FailureError,
  serveBranch,
  sqliteBarrier,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';

const CHECK = 'http://sender/check';

async function sender() {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE debits (cents)`);
  const barrier = sqliteBarrier(database);
  const cluster = await startCluster({
    withoutReceipts: ['http://receiver'],
    services: { 'http://receiver': () => Response.json({}) },
  });
  onTestFinished(() => cluster.close());
  cluster.serve(CHECK, async ({ url }) => {
    const { status, headers, body } = await serveBranch(url, async (branch) =>
      barrier.queryPrepared(branch),
    );
    return new Response(body, { status, headers });
  });
  const message = () => cluster.client.msg({ gid: 'g' }).add({ action: 'http://receiver/credit' });
  const debit = (branch: Branch, then: () => void = () => undefined) =>
    barrier.call(branch, () => {
      database.exec('INSERT INTO debits VALUES (30)');
      then();
    });
  const books = async () => {
    await cluster.ended('g');
    const credits = cluster.calls.filter(({ url }) => url.endsWith('/credit')).length;
    return { debits: database.prepare('SELECT * FROM debits').all().length, credits };
  };
  return {
    cluster,
    database,
    barrier,
    message,
    debit,
    books,
  };
}

const local = () => new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' });

it.each([true, false])('a committed message is sent once (submitted: %s)', async (isSubmitted) => {
  const at = await sender();
  const msg = at.message();
  await at.cluster.run(msg.prepare(CHECK));
  at.debit(local());
  if (isSubmitted) await at.cluster.run(msg.submit());
  expect(await at.books()).toEqual({ debits: 1, credits: 1 });
  expect(() => at.debit(local())).toThrow(DuplicateError);
});

it('the check-back aborts a refused message, and keeps a late attempt from committing', async () => {
  const at = await sender();
  await at.cluster.run(at.message().prepare(CHECK));
  const refuse = (): never => {
    throw new FailureError('no funds');
  };
  expect(() => at.debit(local(), refuse)).toThrow('no funds');
  expect(await at.books()).toEqual({ debits: 0, credits: 0 });
  expect(() => at.debit(local())).toThrow('refused before');
});

it('a submit that was never sent says none only if the message is not prepared', async () => {
  const at = await sender();
  const msg = at.message();
  const submit = () => at.cluster.run(msg.submit({ signal: AbortSignal.abort() }));
  await expect(submit()).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'none' });
  await at.cluster.run(msg.prepare(CHECK));
  at.debit(local());
  await expect(submit()).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'unknown' });
  expect(await at.books()).toEqual({ debits: 1, credits: 1 });
});

it('a prepared message takes no further step', async () => {
  const { cluster, message } = await sender();
  const msg = message();
  await cluster.run(msg.prepare(CHECK));
  expect(() => msg.addTopic('paid')).toThrow('its steps are fixed');
});

it("a check-back gives no answer from inside the application's transaction", async () => {
  const { database, barrier, debit } = await sender();
  database.exec('BEGIN');
  expect(() => barrier.queryPrepared(local())).toThrow('a transaction is open already');
  database.exec('ROLLBACK');
  expect(() => barrier.queryPrepared(local())).toThrow(FailureError);
  expect(() => debit(local())).toThrow('refused before');
});
