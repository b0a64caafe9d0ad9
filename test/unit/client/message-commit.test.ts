// A message follows its sender's local transaction, whatever the function around it does.

import Database from 'libsql';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import {
  Branch,
  barrierSchema,
  type DtmError,
  FailureError,
  type Msg,
  serveBranch,
  sqliteBarrier,
  UnavailableError,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';

const CHECK = 'http://sender/check';

async function sender() {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE debits (cents)`);
  const barrier = sqliteBarrier(database);
  const cluster = await startCluster({ services: { 'http://receiver': () => Response.json({}) } });
  onTestFinished(() => cluster.close());
  const serveCheckBack = () =>
    cluster.serve(CHECK, async ({ url }) => {
      const { status, body } = await serveBranch(url, async (branch) =>
        barrier.queryPrepared(branch),
      );
      return new Response(body, { status });
    });
  const message = () => cluster.client.msg({ gid: 'g' }).add({ action: 'http://receiver/credit' });
  const debit = (branch: Branch, then: () => void = () => undefined) =>
    barrier.call(branch, () => {
      database.exec('INSERT INTO debits VALUES (30)');
      then();
    });
  /** Resolves with what the caller gets. */
  const send = (business: (branch: Branch, msg: Msg) => unknown, signal?: AbortSignal) => {
    const msg = message();
    const sent = msg.doAndSubmit(CHECK, async (branch) => await business(branch, msg), {
      signal,
    });
    return cluster.run(
      sent.then(
        () => ({ code: 'OK' }),
        (error: unknown) => error,
      ),
    );
  };
  const books = async () => {
    await cluster.ended('g');
    const credits = cluster.calls.filter(({ url }) => url.endsWith('/credit')).length;
    return { debits: database.prepare('SELECT * FROM debits').all().length, credits };
  };
  return {
    cluster,
    database,
    barrier,
    takeDown: serveCheckBack(),
    serveCheckBack,
    message,
    debit,
    send,
    books,
  };
}

type Sender = Awaited<ReturnType<typeof sender>>;

const fail = (error: Error) => () => {
  throw error;
};
function caught(run: () => unknown): void {
  expect(run).toThrow();
}
const REFUSE = fail(new FailureError('no funds'));
const OWN_COMMIT = `INSERT INTO debits VALUES (30);
  INSERT INTO barrier (trans_type, gid, branch_id, op, barrier_id, reason) VALUES ('msg', 'g', '00', 'msg', '01', 'msg')`;
/** A transaction on the same branch, in another database. */
function elsewhere(branch: Branch, business: () => void): void {
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  sqliteBarrier(database).call(branch, business);
}
const NOT_SENT = { code: 'USAGE', outcome: 'none' };

it.each<[string, (at: Sender, branch: Branch, msg: Msg) => unknown, object, number]>([
  ['commits', (at, branch) => at.debit(branch), { code: 'OK' }, 1],
  ['is refused', (at, branch) => at.debit(branch, REFUSE), { code: 'FAILURE', outcome: 'none' }, 0],
  ['is refused before its transaction', REFUSE, { code: 'FAILURE', outcome: 'none' }, 0],
  [
    'is refused after a commit by its own code',
    ({ database }) => [database.exec(OWN_COMMIT), REFUSE()],
    { code: 'USAGE', outcome: 'unknown' },
    1,
  ],
  ['catches the refusal', (at, branch) => caught(() => at.debit(branch, REFUSE)), NOT_SENT, 0],
  [
    'catches another error',
    (at, branch) => caught(() => at.debit(branch, fail(new Error('deadlock')))),
    NOT_SENT,
    0,
  ],
  ['returns before its transaction', () => 'not paid', NOT_SENT, 0],
  ['commits by its own code', ({ database }) => database.exec(OWN_COMMIT), { code: 'OK' }, 1],
  [
    'is refused after its commit',
    (at, branch) => [at.debit(branch), REFUSE()],
    { code: 'USAGE', outcome: 'unknown' },
    1,
  ],
  [
    'adds a step in its transaction',
    (at, branch, msg) => at.debit(branch, () => msg.add({ action: CHECK })),
    NOT_SENT,
    0,
  ],
  [
    'adds a step after its commit',
    (at, branch, msg) => [at.debit(branch), msg.add({ action: CHECK })],
    { code: 'USAGE', outcome: 'unknown' },
    1,
  ],
  [
    'has a helper that rolls back',
    (at, branch) => at.debit(branch, () => at.database.exec('ROLLBACK; BEGIN')),
    { code: 'COMMIT_UNKNOWN' },
    0,
  ],
  [
    'has a helper that commits before a refusal',
    (at, branch) => at.debit(branch, () => [at.database.exec('COMMIT'), REFUSE()]),
    { code: 'COMMIT_UNKNOWN', outcome: 'unknown' },
    1,
  ],
  [
    'is refused elsewhere after a commit of unknown outcome',
    (at, branch) => {
      caught(() => at.debit(branch, () => at.database.exec('COMMIT')));
      elsewhere(branch, REFUSE);
    },
    { code: 'USAGE', outcome: 'unknown' },
    1,
  ],
  [
    'commits elsewhere while its first transaction is refused',
    (at, branch) =>
      at.debit(branch, () => {
        elsewhere(branch, () => undefined);
        throw new FailureError('no funds');
      }),
    { code: 'FAILURE', outcome: 'unknown' },
    0,
  ],
])('a function that %s', async (_, business, result, count) => {
  const at = await sender();
  expect(await at.send((branch, msg) => business(at, branch, msg))).toMatchObject(result);
  expect(await at.books()).toEqual({ debits: count, credits: count });
});

it('the check-back finds a transaction that committed at its second attempt, if the submit is missing', async () => {
  const at = await sender();
  const abort = new AbortController();
  const error = await at.send((branch) => {
    caught(() => at.debit(branch, fail(new Error('deadlock'))));
    at.debit(branch);
    abort.abort();
  }, abort.signal);
  expect(error).toMatchObject({ code: 'CANCELLED', outcome: 'unknown' });
  expect(await at.books()).toEqual({ debits: 1, credits: 1 });
});

it('a repeat after a commit without a submit delivers the message, and does not say that nothing was done', async () => {
  const at = await sender();
  const abort = new AbortController();
  await at.send((branch) => {
    at.debit(branch);
    abort.abort();
  }, abort.signal);
  expect(await at.send((branch) => at.debit(branch))).toMatchObject({
    code: 'DUPLICATE',
    outcome: 'unknown',
  });
  expect(await at.books()).toEqual({ debits: 1, credits: 1 });
});

it('in doubt and without a check-back, the message is left to the cluster', async () => {
  const at = await sender();
  at.takeDown();
  const business = (branch: Branch) => caught(() => at.debit(branch, fail(new Error('deadlock'))));
  expect(await at.send(business)).toMatchObject({ code: 'COMMIT_UNKNOWN', outcome: 'unknown' });
  at.serveCheckBack();
  expect(await at.books()).toEqual({ debits: 0, credits: 0 });
});

it.each([
  [1, false, 'its result'],
  [0, false, 'its result'],
  [1, true, 'COMMIT_UNKNOWN'],
  [0, true, 'COMMIT_UNKNOWN'],
])(
  'with %i commits under its own barrier, waitResult %s and no check-back in reach, a sender gets %s',
  async (count, waitResult, expected) => {
    const at = await sender();
    at.takeDown();
    const sent = at.cluster.client
      .msg({ gid: 'g', waitResult })
      .add({ action: 'http://receiver/credit' })
      .doAndSubmit(CHECK, async () => {
        if (count > 0) at.database.exec(OWN_COMMIT);
        return 'its result';
      });
    expect(await at.cluster.run(sent.catch((error: unknown) => (error as DtmError).code))).toBe(
      expected,
    );
    at.serveCheckBack();
    expect(await at.books()).toEqual({ debits: count, credits: count });
  },
);

it('a submit that was never sent says none only if the message is not prepared', async () => {
  const at = await sender();
  const msg = at.message();
  const submit = () => at.cluster.run(msg.submit({ signal: AbortSignal.abort() }));
  await expect(submit()).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'none' });
  await at.cluster.run(msg.prepare(CHECK));
  at.debit(new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' }));
  await expect(submit()).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'unknown' });
  expect(await at.books()).toEqual({ debits: 1, credits: 1 });
});

it('a prepared message takes no further step', async () => {
  const { cluster, message } = await sender();
  const msg = message();
  await cluster.run(msg.prepare(CHECK));
  expect(() => msg.addTopic('paid')).toThrow('its steps are fixed');
});

it.each([
  ['before', { debits: 1, credits: 1 }],
  ['after', { debits: 0, credits: 0 }],
])(
  'another call with the gid, which commits %s a refused one ends, keeps the books right',
  async (when, expected) => {
    const { debit, send, books } = await sender();
    const twin = () =>
      debit(new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' }));
    await send((branch) => {
      try {
        debit(branch, fail(new FailureError('no funds')));
      } finally {
        if (when === 'before') twin();
      }
    });
    if (when === 'after') expect(twin).toThrow('refused before');
    expect(await books()).toEqual(expected);
  },
);

it.each([
  [1, true, { code: 'USAGE', outcome: 'unknown' }],
  [1, false, { code: 'FAILURE', outcome: 'unknown' }],
  [0, false, { code: 'FAILURE', outcome: 'unknown' }],
])(
  'a repeat that refuses before its barrier follows the %i commits of the first call (check-back in reach: %s)',
  async (count, isInReach, expected) => {
    const at = await sender();
    await at.cluster.run(at.message().prepare(CHECK));
    if (count > 0) at.database.exec(OWN_COMMIT);
    if (!isInReach) at.takeDown();
    const error = await at.send(fail(new FailureError('no funds')));
    if (!isInReach) at.serveCheckBack();
    expect(await at.books()).toEqual({ debits: count, credits: count });
    expect(error).toMatchObject(expected);
  },
);

it('a refusal before the barrier keeps another call with the gid from committing', async () => {
  const { debit, send, books } = await sender();
  await send(fail(new FailureError('no funds')));
  const twin = new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' });
  expect(() => debit(twin)).toThrow('refused before');
  expect(await books()).toEqual({ debits: 0, credits: 0 });
});

it('a refusal aborts a message without a check-back, which its timeout would deliver', async () => {
  const { cluster, message, books } = await sender();
  const sent = message().doAndSubmit('', () => Promise.reject(new FailureError('no funds')));
  await expect(cluster.run(sent)).rejects.toMatchObject({ code: 'FAILURE', outcome: 'none' });
  expect(await books()).toEqual({ debits: 0, credits: 0 });
});

it('a function that catches the refusal has its message aborted at once, with the reason', async () => {
  const { cluster, debit, send } = await sender();
  await send((branch) => caught(() => debit(branch, REFUSE)));
  expect(await cluster.run(cluster.client.query('g'))).toMatchObject({
    status: 'failed',
    rollbackReason: expect.stringContaining('has not committed') as string,
  });
});

it.each([
  [CHECK, 'none', 0],
  ['', 'unknown', 1],
])(
  'a lost abort with the check-back %j has the outcome %s',
  async (checkBack, outcome, credits) => {
    const { cluster, message, debit, books } = await sender();
    const spy = vi.spyOn(HttpCoordinator.prototype, 'abort');
    onTestFinished(() => spy.mockRestore());
    spy.mockRejectedValueOnce(new UnavailableError('no endpoint was available', 'none'));
    const sent = message().doAndSubmit(checkBack, async (branch) =>
      caught(() => debit(branch, REFUSE)),
    );
    await expect(cluster.run(sent)).rejects.toMatchObject({ code: 'USAGE', outcome });
    expect(await books()).toEqual({ debits: 0, credits });
  },
);

it('a refusal has an unknown outcome if another call has submitted the message', async () => {
  const { cluster, database, message, books } = await sender();
  const sent = message().doAndSubmit('', async () => {
    await message().doAndSubmit('', async () => database.exec(OWN_COMMIT));
    REFUSE();
  });
  await expect(cluster.run(sent)).rejects.toMatchObject({ code: 'FAILURE', outcome: 'unknown' });
  expect(await books()).toEqual({ debits: 1, credits: 1 });
});

it.each([
  ['is rolled back', 0, fail(new Error('deadlock'))],
  ['finds the commit of another call', 1, undefined],
])(
  'without a check-back, a message follows a local transaction that %s',
  async (_, count, then) => {
    const { cluster, message, debit, books } = await sender();
    if (count > 0)
      debit(new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' }));
    const sent = message().doAndSubmit('', async (branch) => debit(branch, then));
    await expect(cluster.run(sent)).rejects.toThrow();
    expect(await books()).toEqual({ debits: count, credits: count });
  },
);

it("a check-back gives no answer from inside the application's transaction", async () => {
  const { database, barrier, debit } = await sender();
  const branch = () => new Branch({ gid: 'g', transactionType: 'msg', branchId: '00', op: 'msg' });
  database.exec('BEGIN');
  expect(() => barrier.queryPrepared(branch())).toThrow('a transaction is open already');
  database.exec('ROLLBACK');
  expect(() => barrier.queryPrepared(branch())).toThrow(FailureError);
  expect(() => debit(branch())).toThrow('refused before');
});

it("without a check-back, a message in the application's transaction is not delivered", async () => {
  const { cluster, database, message, debit, books } = await sender();
  database.exec('BEGIN');
  const sent = message().doAndSubmit('', async (branch) => debit(branch));
  await expect(cluster.run(sent)).rejects.toMatchObject({ code: 'USAGE', outcome: 'unknown' });
  database.exec('ROLLBACK');
  expect(await books()).toEqual({ debits: 0, credits: 0 });
});
