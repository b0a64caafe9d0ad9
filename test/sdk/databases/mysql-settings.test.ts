// The barrier and XA on MySQL and MariaDB under settings of the server and of the driver that change what a
// statement means or how a row looks.

import { createPool, type Pool, type PoolConnection, type PoolOptions } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  Branch,
  barrierSchema,
  FailureError,
  mysqlBarrier,
  mysqlXa,
} from '../../../src/client/index.ts';
import { type Skipped, type SqlServer, startMariaDb, startMySql } from './index.ts';
import { add, balanceOf, type Ledger, openLedger, type Teller } from './lib/ledger.ts';

const take = (teller: Teller) => add(teller, 1, -30);
const action = (gid: string) =>
  new Branch({ gid, transactionType: 'saga', branchId: '01', op: 'action' });
const message = (gid: string) =>
  new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });

describe.each([
  ['MariaDB', startMariaDb],
  ['MySQL', startMySql],
])('%s', (name, start) => {
  let server: SqlServer | Skipped;
  let ledger: Ledger;
  const pools: Pool[] = [];

  beforeAll(async () => {
    server = await start();
    if (server.kind === 'skipped') return;
    ledger = await openLedger(server, 1);
    // Without the right to list prepared transactions.
    await ledger.query("CREATE USER teller@'%' IDENTIFIED BY 'teller'");
    await ledger.query("GRANT SELECT, UPDATE ON bank.* TO teller@'%'");
    await ledger.query("GRANT SELECT, INSERT ON dtm_barrier.barrier TO teller@'%'");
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
  afterEach(() => Promise.all(pools.splice(0).map((pool) => pool.end())));

  /** Of one connection, so that a test meets whatever the call before has left on it. */
  function poolWith(setting: string, options: PoolOptions = {}): Pool {
    const { host, port, database } = server as SqlServer;
    const account = { user: 'teller', password: 'teller' };
    const pool = createPool({ host, port, database, ...account, connectionLimit: 1, ...options });
    pool.pool.on('connection', (connection) => connection.query(`SET ${setting}`));
    pools.push(pool);
    return pool;
  }

  it.each(['NO_BACKSLASH_ESCAPES', 'ANSI', ''])(
    'takes a gid as text with sql_mode %j',
    async (mode) => {
      const barrier = mysqlBarrier<PoolConnection>(poolWith(`sql_mode = '${mode}'`));
      for (const gid of [`o'neil ${mode}.`, `back\\slash ${mode}\\`, `"é😀?${mode}`]) {
        expect((await barrier.call(message(gid), take)).kind).toBe('done');
        await barrier.queryPrepared(message(gid));
        const stored = await ledger.query('SELECT gid FROM dtm_barrier.barrier ORDER BY id DESC');
        expect(stored[0]).toEqual({ gid });
      }
    },
  );

  it('refuses a table name that is more than a name, and keeps no connection', async () => {
    const pool = poolWith('autocommit = 1');
    const odd = mysqlBarrier<PoolConnection>(pool, { table: 'a; DO 1' });
    await expect(odd.call(action('table'), take)).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringContaining('a; DO 1') as unknown,
    });
    expect((await mysqlBarrier<PoolConnection>(pool).call(action('table'), take)).kind).toBe(
      'done',
    );
  });

  it('commits the row of a check-back with autocommit off', async () => {
    const barrier = mysqlBarrier<PoolConnection>(poolWith('autocommit = 0'));
    await expect(barrier.queryPrepared(message('late'))).rejects.toThrow(FailureError);
    await pools.pop()?.end();
    await expect(ledger.barrier.call(message('late'), take)).rejects.toMatchObject({
      code: 'DUPLICATE',
    });
    expect(await balanceOf(ledger, 1)).toBe(100);
  });

  it('notices with autocommit off that the transaction ended and another began', async () => {
    const barrier = mysqlBarrier<PoolConnection>(poolWith('autocommit = 0'));
    const run = barrier.call(action('ended'), async (teller) => {
      // As a deadlock would, whose error the business hides.
      await teller.query('ROLLBACK');
      await take(teller);
    });
    await expect(run).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
    expect(await balanceOf(ledger, 1)).toBe(100);
    expect((await barrier.call(action('ended'), take)).kind).toBe('done');
    expect(await balanceOf(ledger, 1)).toBe(70);
  });

  it('ends XA branches with autocommit off, and leaves the connection as it was', async () => {
    const pool = poolWith('autocommit = 0, innodb_lock_wait_timeout = 7');
    const xa = mysqlXa<PoolConnection>(pool);
    await xa.finish(action('undone'), 'rollback');
    await expect(ledger.xa.prepare(action('undone'), take)).rejects.toThrow(FailureError);
    await xa.prepare(action('kept'), take);
    await xa.finish(action('kept'), 'commit');
    await xa.finish(action('kept'), 'commit');
    expect([await balanceOf(ledger, 1), await ledger.prepared()]).toEqual([70, []]);
    const [rows] = await pool.query('SELECT @@autocommit a, @@innodb_lock_wait_timeout b');
    expect(rows).toEqual([{ a: 0, b: 7 }]);
  });

  it.each([
    { rowsAsArray: true },
    { supportBigNumbers: true, bigNumberStrings: true },
    { nestTables: true },
    { typeCast: false },
  ])('reads its rows from a pool with %j', async (options) => {
    const gid = Object.keys(options).join();
    const pool = poolWith('autocommit = 1', options);
    const barrier = mysqlBarrier<PoolConnection>(pool);
    await barrier.call(message(gid), take);
    await barrier.queryPrepared(message(gid));
    for (let asked = 0; asked < 2; asked += 1) {
      await expect(barrier.queryPrepared(message(`${gid}x`))).rejects.toThrow(FailureError);
    }
    const xa = mysqlXa<PoolConnection>(pool);
    await xa.prepare(action(gid), take);
    await xa.finish(action(gid), 'commit');
    await xa.finish(action(gid), 'commit');
    expect(await balanceOf(ledger, 1)).toBe(40);
  });

  it('creates a second table beside the first', async () => {
    for (const statement of barrierSchema('mysql', 'dtm_barrier.second'))
      await ledger.query(statement);
    expect(await ledger.query('SELECT * FROM dtm_barrier.second')).toEqual([]);
  });
});
