// The connections of barriers and XA branches: their guard, full pools, and failovers.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { promisify } from 'node:util';
import type { Connection as CoreConnection } from 'mysql2';
import { createPool, type PoolConnection } from 'mysql2/promise';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  Branch,
  FailureError,
  mysqlBarrier,
  mysqlXa,
  postgresBarrier,
  postgresXa,
} from '../../../src/client/index.ts';
import { thrownBy } from '../../support/wording.ts';
import {
  type Skipped,
  type SqlServer,
  startMariaDb,
  startMySql,
  startPostgreSql,
} from './index.ts';
import { add, balanceOf, type Ledger, openLedger, type Teller } from './lib/ledger.ts';

type Handler = (teller: Teller) => Promise<unknown>;
const USAGE = { code: 'USAGE' };
const ignore = () => undefined;
const take = (teller: Teller) => add(teller, 1, -30);
const branch = (transactionType = 'saga') =>
  new Branch({
    gid: randomUUID(),
    transactionType,
    branchId: '01',
    op: transactionType === 'msg' ? 'msg' : 'action',
  });

/** A debit in a transaction of its own, as an ORM sends it. */
async function debit(teller: Teller, id: number, end: 'commit' | 'rollback'): Promise<void> {
  await teller.query('begin');
  await add(teller, id, -30);
  await teller.query(end);
}

/** Through the driver's callbacks, as Knex sends a statement. */
function withCallbacks(teller: Teller): Teller {
  const core = (teller instanceof pg.Client ? teller : Reflect.get(teller, 'connection')) as {
    query(sql: string, callback: (error: Error | null) => void): unknown;
  };
  return { query: promisify(core.query.bind(core)) };
}

function postgresOfOne({ host, port, user, password, database }: SqlServer) {
  const pool = new pg.Pool({ host, port, user, password, database, max: 1 });
  onTestFinished(() => pool.end());
  return {
    pool,
    barrier: postgresBarrier<pg.PoolClient>(pool),
    xa: postgresXa<pg.PoolClient>(pool),
  };
}

function mysqlOfOne({ url }: SqlServer) {
  const pool = createPool({ uri: url, connectionLimit: 1 });
  onTestFinished(() => pool.end());
  return { pool, barrier: mysqlBarrier<PoolConnection>(pool), xa: mysqlXa<PoolConnection>(pool) };
}

describe.each([
  ['PostgreSQL', startPostgreSql],
  ['MariaDB', startMariaDb],
  ['MySQL', startMySql],
])('%s', (name, start) => {
  const isPostgres = name === 'PostgreSQL';
  let server: SqlServer | Skipped;
  let ledger: Ledger;
  const balances = () => Promise.all([1, 2, 3].map((id) => balanceOf(ledger, id)));
  const poolOfOne = (): Pick<Ledger, 'barrier' | 'xa'> & { pool: Teller } =>
    (isPostgres ? postgresOfOne : mysqlOfOne)(server as SqlServer);

  beforeAll(async () => {
    server = await start();
    if (server.kind !== 'skipped') ledger = await openLedger(server, 3);
  });
  afterAll(async () => {
    if (server.kind === 'skipped') return;
    await ledger.close();
    await server.stop();
  });
  beforeEach(async ({ skip }) => {
    if (server.kind === 'skipped') return skip(`${name}: ${server.reason}`);
    await ledger.query('UPDATE account SET balance = 100');
  });

  describe.each(['saga', 'msg', 'xa'])('in a %s', (type) => {
    async function run(handler: Handler, on: Pick<Ledger, 'barrier' | 'xa'> = ledger) {
      const request = branch(type);
      if (type === 'xa')
        await on.xa.prepare(request, handler).then(() => on.xa.finish(request, 'commit'));
      else await on.barrier.call(request, handler);
    }

    it('makes inner transactions savepoints, beside the handler’s own (CG2)', async () => {
      await run(async (teller) => {
        await debit(teller, 1, 'rollback');
        await debit(teller, 2, 'commit');
        await teller.query('SAVEPOINT own');
        await debit(teller, 3, 'commit');
        await teller.query('ROLLBACK TO SAVEPOINT own');
      });
      expect(await balances()).toEqual([100, 70, 100]);
    });

    it('keeps nothing from before or after a refusal (CG1)', async () => {
      let late: Promise<void> | undefined;
      const refused = run(async (teller) => {
        await debit(teller, 2, 'commit');
        late = teller.query('SELECT 1').then(() => take(teller));
        await Promise.all([late, Promise.reject(new FailureError('sold out'))]);
      });
      await expect(refused).rejects.toThrow(FailureError);
      await expect(late).rejects.toMatchObject(USAGE);
      expect(await balances()).toEqual([100, 100, 100]);
    });

    it.each([false, true])('keeps nothing behind a deadlock (swallowed: %s)', async (swallows) => {
      let debits = 0;
      const transfer = (from: number, to: number) =>
        run(async (teller) => {
          await add(teller, from, -10);
          debits += 1;
          await expect.poll(() => debits).toBe(2);
          const queued = [add(teller, to, 9), add(teller, 3, 1)];
          await (swallows ? Promise.allSettled(queued) : Promise.all(queued));
        });
      const ends = await Promise.allSettled([transfer(1, 2), transfer(2, 1)]);
      expect(ends.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
      expect((await balances()).sort((a, b) => a - b)).toEqual([90, 101, 109]);
    });

    it.each<[string, Handler]>([
      ['a chained commit', (teller) => teller.query('COMMIT AND CHAIN')],
      ['a commit in a script', (teller) => teller.query('SELECT 1; COMMIT')],
      ['an open transaction', (teller) => teller.query('BEGIN')],
      [
        'an interleaved rollback',
        (teller) => Promise.all([debit(teller, 2, 'commit'), debit(teller, 3, 'rollback')]),
      ],
    ])('fails after %s (CG3)', async (_, handler) => {
      const call = run((teller) => take(teller).then(() => handler(teller).catch(ignore)));
      await expect(call).rejects.toMatchObject(USAGE);
      expect(await balances()).toEqual([100, 100, 100]);
    });

    it('commits all of a transfer that was not awaited', async () => {
      await run(async (teller) => void take(teller).then(() => add(teller, 2, 30)));
      expect(await balances()).toEqual([70, 130, 100]);
    });

    it('commits all of such a transfer through callbacks', async () => {
      await run(async (teller) => {
        const orm = withCallbacks(teller);
        void take(orm)
          .then(() => add(orm, 2, 20))
          .then(() => add(orm, 3, 10));
      });
      expect(await balances()).toEqual([70, 120, 110]);
    });

    it('commits a statement that an ORM sends just after the return', async () => {
      await run(async (teller) => {
        await take(teller);
        process.nextTick(() => void add(teller, 2, 30));
      });
      expect(await balances()).toEqual([70, 130, 100]);
    });

    it('discards a read-only connection', async () => {
      const one = poolOfOne();
      await one.pool.query(
        `SET SESSION ${isPostgres ? 'CHARACTERISTICS AS' : ''} TRANSACTION READ ONLY`,
      );
      await expect(run(take, one)).rejects.toThrow(/read.only/i);
      await run(take, one);
      expect(await balanceOf(ledger, 1)).toBe(70);
    });
  });

  it('warns of a statement that its successful call lacks', async () => {
    const warned = once(process, 'warning');
    const { value: kept } = (await ledger.barrier.call(branch(), async (teller) => teller)) as {
      value: Teller;
    };
    await expect(take(kept)).rejects.toMatchObject(USAGE);
    expect(await warned).toMatchObject([{ name: 'DtmLateStatementWarning' }]);
  });

  it('returns a connection that commits by itself again', async () => {
    const { pool, barrier } = poolOfOne();
    await barrier.call(branch(), take);
    await add(pool, 2, 1);
    expect(await balances()).toEqual([70, 101, 100]);
    await barrier.call(branch(), () => Promise.reject(new Error('no'))).catch(ignore);
    await add(pool, 2, 1);
    expect(await balances()).toEqual([70, 102, 100]);
  });

  it('lets a later call use what was cached for its connection (CG2)', async () => {
    const { barrier } = poolOfOne();
    let cached: Teller | undefined;
    const pay: Handler = (teller) => {
      cached ??= teller;
      return debit(cached, 1, 'commit');
    };
    await barrier.call(branch(), pay);
    await barrier.call(branch(), pay);
    const refuse: Handler = (teller) =>
      pay(teller).then(() => Promise.reject(new FailureError('no')));
    await expect(barrier.call(branch(), refuse)).rejects.toThrow(FailureError);
    await expect(ledger.barrier.call(branch(), pay)).rejects.toMatchObject(USAGE);
    expect(await balances()).toEqual([40, 100, 100]);
  });

  it('keeps a late statement out of the connection’s next call (CG1)', async () => {
    const { barrier } = poolOfOne();
    const next = new EventTarget();
    let late: Promise<void> | undefined;
    await barrier.call(branch(), async (teller) => {
      late = once(next, 'began').then(() => take(teller));
    });
    await barrier.call(branch(), async (teller) => {
      next.dispatchEvent(new Event('began'));
      await expect(late).rejects.toMatchObject(USAGE);
      await add(teller, 2, 1);
    });
    expect(await balances()).toEqual([100, 101, 100]);
  });

  it('leaves a connection for a query or a nested call, under a backlog of calls', async () => {
    const { url } = server as SqlServer;
    const pool = isPostgres
      ? new pg.Pool({ connectionString: url, max: 4 })
      : createPool({ uri: url, connectionLimit: 4 });
    onTestFinished(() => pool.end());
    const barrierOf = () => (pool instanceof pg.Pool ? postgresBarrier(pool) : mysqlBarrier(pool));
    const work = async (): Promise<void> => {
      await (pool as Teller).query('SELECT 1');
      await barrierOf().call(branch(), () => Promise.resolve());
    };
    const calls = Array.from({ length: 12 }, () => barrierOf().call(branch(), work));
    expect((await Promise.all(calls)).filter(({ kind }) => kind === 'done')).toHaveLength(12);
  });

  it('ends XA branches while the pool is full of waiters for their lock', async () => {
    const { pool, xa } = poolOfOne();
    const pay = async (decision: 'commit' | 'rollback') => {
      const request = branch('xa');
      await xa.prepare(request, take);
      await Promise.all([add(pool, 1, 1), xa.finish(request, decision)]);
    };
    await Promise.all([pay('commit'), pay('rollback'), pay('commit')]);
    expect([await balanceOf(ledger, 1), await ledger.prepared()]).toEqual([43, []]);
  });

  it('ends an XA branch through secondPhasePool', async () => {
    const full = () => Promise.reject(new Error('full'));
    const xa = isPostgres
      ? postgresXa<pg.PoolClient>(
          { connect: full },
          { secondPhasePool: postgresOfOne(server as SqlServer).pool },
        )
      : mysqlXa<PoolConnection>(
          { getConnection: full },
          { secondPhasePool: mysqlOfOne(server as SqlServer).pool },
        );
    const request = branch('xa');
    await ledger.xa.prepare(request, take);
    await xa.finish(request, 'commit');
    expect(await balanceOf(ledger, 1)).toBe(70);
  });

  const text = 'UPDATE account SET balance = balance + 1 WHERE id = 1';

  async function postgresForms() {
    const forms: (() => Promise<unknown>)[] = [];
    await postgresOfOne(server as SqlServer).barrier.call(branch(), async (client) => {
      expect(client).toBeInstanceOf(pg.Client);
      client.release();
      forms.push(
        () => client.query({ name: 'credit', text }),
        () => once(client.query(new pg.Query(text)), 'end'),
        () =>
          new Promise((resolve, reject) =>
            client.query(text, (error: Error | null) => (error ? reject(error) : resolve(0))),
          ),
        () => client.query(text, []),
      );
      await client.query({ text: 'begin isolation level read committed' });
      for (const form of forms) await form();
      await client.query({ name: 'end', text: 'commit' });
    });
    return forms;
  }

  async function mysqlForms() {
    const forms: (() => Promise<unknown>)[] = [];
    await mysqlOfOne(server as SqlServer).barrier.call(branch(), async (connection) => {
      const core = connection.connection as unknown as CoreConnection;
      const prepared = await connection.prepare(text);
      connection.release();
      forms.push(
        () => connection.execute({ sql: text }),
        () => prepared.execute([]),
        async () => (await core.query(text).stream().toArray()).length,
        () =>
          new Promise((resolve, reject) =>
            core.query(text, (error) => (error ? reject(error) : resolve(0))),
          ),
      );
      await connection.beginTransaction();
      for (const form of forms) await form();
      await new Promise((resolve) => core.commit(resolve));
    });
    return forms;
  }

  it('runs each of the driver’s forms of a query, but only during the call', async () => {
    for (const form of await (isPostgres ? postgresForms() : mysqlForms())) {
      await expect(form()).rejects.toMatchObject(USAGE);
    }
    expect(await balanceOf(ledger, 1)).toBe(104);
  });

  if (isPostgres) return;

  it('ignores a handler that turns autocommit on', async () => {
    const call = ledger.barrier.call(branch(), async (teller) => {
      await take(teller);
      await teller.query('SET autocommit = 1');
      throw new FailureError('no');
    });
    await expect(call).rejects.toThrow(FailureError);
    expect(await balanceOf(ledger, 1)).toBe(100);
  });

  it('answers no check-back from a row that is equal only by the collation', async () => {
    const table = 'dtm_barrier.caseless';
    const collate = (collation: string) =>
      ledger.query(`ALTER TABLE ${table} CONVERT TO CHARACTER SET utf8mb4 COLLATE ${collation}`);
    const message = (gid: string) =>
      new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });
    await ledger.query(`CREATE TABLE ${table} LIKE dtm_barrier.barrier`);
    await collate('utf8mb4_general_ci');
    const barrier = mysqlBarrier<PoolConnection>(mysqlOfOne(server as SqlServer).pool, { table });
    await barrier.call(message('pay-3a'), take);
    await barrier.queryPrepared(message('pay-3a'));
    await expect(barrier.queryPrepared(message('pay-3A'))).rejects.toThrow('collation');
    await collate('utf8mb4_bin');
    await expect(barrier.queryPrepared(message('pay-3A'))).rejects.toThrow(FailureError);
  });

  it.each(['COMMIT', 'ROLLBACK'])('transfers once around a procedure’s %s', async (verb) => {
    await ledger.query(`CREATE PROCEDURE does_${verb}() ${verb}`);
    const ids = { gid: verb, transactionType: 'saga', branchId: '01', op: 'action' };
    const call = ledger.barrier.call(new Branch(ids), async (teller) => {
      await take(teller);
      await teller.query(`CALL does_${verb}()`);
      const repeat = ledger.barrier.call(new Branch(ids), (other) =>
        take(other).then(() => add(other, 2, 30)),
      );
      if (verb === 'COMMIT')
        expect(await thrownBy(repeat, { code: 'USAGE' })).toMatchInlineSnapshot(
          `"a statement, such as a stored procedure, has committed a part of the action of branch 01 of COMMIT. Undo that part and delete its row in dtm_barrier.barrier, or complete it and set the row's reason to 'action'"`,
        );
      else await repeat;
      await add(teller, 2, 30);
    });
    await expect(call).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
    expect(await ledger.barrier.call(new Branch(ids), take)).toMatchObject({ kind: 'skipped' });
    expect(await balances()).toEqual([70, 130, 100]);
  });

  it('never skips the repeat of a call that a procedure has half committed', async () => {
    await ledger.query('CREATE PROCEDURE settles() COMMIT');
    const ids = { gid: 'half', transactionType: 'saga', branchId: '01', op: 'action' };
    const half = ledger.barrier.call(new Branch(ids), async (teller) => {
      await take(teller);
      await teller.query('CALL settles()');
      throw new Error('later');
    });
    await expect(half).rejects.toThrow('later');
    for (const op of ['action', 'compensate']) {
      const next = ledger.barrier.call(new Branch({ ...ids, op }), take);
      expect(await thrownBy(next, { code: 'USAGE' })).toMatchInlineSnapshot(
        `"a statement, such as a stored procedure, has committed a part of the action of branch 01 of half. Undo that part and delete its row in dtm_barrier.barrier, or complete it and set the row's reason to 'action'"`,
      );
    }
    expect(await balances()).toEqual([70, 100, 100]);
  });

  it('does not pass on a sender’s refusal if a procedure has committed', async () => {
    await ledger.query('CREATE PROCEDURE commits() COMMIT');
    const request = branch('msg');
    const call = ledger.barrier.call(request, async (teller) => {
      await teller.query('CALL commits()');
      throw new FailureError('no');
    });
    await expect(call).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
  });
});
