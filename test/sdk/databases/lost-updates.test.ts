// Under the defaults of 1.0, `checkHandler` finds a handler that loses an update of another gid.

import pg from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { barrierSchema, branchHandler, postgresBarrier } from '../../../src/client/index.ts';
import { checkHandler } from '../../../src/testing/index.ts';
import { type SqlServer, startPostgreSql } from './index.ts';

type Change = (db: pg.PoolClient, cents: number) => Promise<unknown>;

let server: SqlServer;
let pool: pg.Pool;

beforeAll(async () => {
  const started = await startPostgreSql();
  if (started.kind === 'skipped') throw new Error(started.reason);
  server = started;
  pool = new pg.Pool({ connectionString: server.url });
  for (const sql of [...barrierSchema('postgres'), 'CREATE TABLE wallet (cents INT)'])
    await pool.query(sql);
});
afterAll(() => pool.end().then(() => server.stop()));

const inOneStatement: Change = (db, cents) =>
  db.query('UPDATE wallet SET cents = cents + $1', [cents]);

function readAndWrite(lock = ''): Change {
  return async (db, cents) => {
    const { rows } = await db.query<{ cents: number }>(`SELECT cents FROM wallet ${lock}`);
    await db.query('UPDATE wallet SET cents = $1', [(rows[0]?.cents ?? 0) + cents]);
  };
}

/** As a service with a lock of its own, which it releases when it returns. */
function underMutex(change: Change): Change {
  let last: Promise<unknown> = Promise.resolve();
  return (db, cents) => (last = last.catch(() => undefined).then(() => change(db, cents)));
}

function check(debit: Change, refund: Change) {
  const barrier = postgresBarrier<pg.PoolClient>(pool);
  const handler = (change: Change, cents: number) =>
    branchHandler((branch) => barrier.call(branch, (db) => change(db, cents)));
  return checkHandler({
    async setup() {
      await pool.query('DELETE FROM wallet; INSERT INTO wallet VALUES (100)');
      return {
        action: handler(debit, -30),
        compensate: handler(refund, 30),
        state: async () => (await pool.query<object>('SELECT cents FROM wallet')).rows,
      };
    },
  });
}

it('passes a single statement, and a lock in the database', async () => {
  await expect(check(inOneStatement, readAndWrite('FOR UPDATE'))).resolves.toBeUndefined();
});

it('reports a lock that ends before the commit', async () => {
  await expect(check(underMutex(readAndWrite()), inOneStatement)).rejects.toThrow(
    /the action of another run at the same time, the state is .*70.* they give .*40.* An update is lost/,
  );
});

it('reports a compensation that reads without a lock', async () => {
  await expect(check(inOneStatement, readAndWrite())).rejects.toThrow(
    /the compensation of another run at the same time/,
  );
});

it('passes a handler that takes its payload only once', async () => {
  await pool.query('CREATE TABLE orders (id INT PRIMARY KEY)');
  const barrier = postgresBarrier<pg.PoolClient>(pool);
  const insert = (db: pg.PoolClient) => db.query('INSERT INTO orders VALUES (7)');
  const checked = checkHandler({
    async setup() {
      await pool.query('DELETE FROM orders');
      return {
        action: branchHandler((branch) => barrier.call(branch, insert)),
        state: async () => (await pool.query<object>('SELECT id FROM orders')).rows,
      };
    },
  });
  await expect(checked).resolves.toBeUndefined();
});
