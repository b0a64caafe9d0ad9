// A message on commit uses the connection that its request holds, so it cannot exhaust the pool.

import { randomUUID } from 'node:crypto';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { createPool, type PoolConnection } from 'mysql2/promise';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  type Barrier,
  Branch,
  FailureError,
  kyselyBarrier,
  type Msg,
  mysqlBarrier,
  postgresBarrier,
} from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { type SqlServer, startMariaDb, startPostgreSql } from '../databases/index.ts';
import { type Ledger, openLedger } from '../databases/lib/ledger.ts';

const CONNECTIONS = 2;
const DEBIT = 'UPDATE account SET balance = balance - 1';

type Query = (text: string) => Promise<unknown>;
type Work = (query: Query) => Promise<unknown>;
interface Held {
  readonly query: Query;
  call(branch: Branch, work: Work): Promise<unknown>;
  send(message: Msg, work: Work): Promise<unknown>;
}
interface Pool {
  /** Holds a connection for the request, as a middleware does. */
  hold(request: (held: Held) => Promise<unknown>): Promise<unknown>;
  end(): Promise<void>;
}

function heldOf<Connection>(
  query: Query,
  barrier: Barrier<Connection>,
  queryOf: (connection: Connection) => Query,
): Held {
  const checkBack = 'http://shop/check-back';
  return {
    query,
    call: (branch, work) => barrier.call(branch, (own) => work(queryOf(own))),
    send: (message, work) =>
      message.sendOnCommit({ id: randomUUID(), barrier, checkBack }, (own) => work(queryOf(own))),
  };
}

function openPg({ url }: SqlServer): Pool {
  const pool = new pg.Pool({ connectionString: url, max: CONNECTIONS });
  return {
    async hold(request) {
      const client = await pool.connect();
      const barrier = postgresBarrier<pg.PoolClient>(client);
      return await request(
        heldOf(
          (text) => client.query(text),
          barrier,
          (own) => (text) => own.query(text),
        ),
      ).finally(() => client.release());
    },
    end: () => pool.end(),
  };
}

function openMysql({ url }: SqlServer): Pool {
  const pool = createPool({ uri: url, connectionLimit: CONNECTIONS });
  return {
    async hold(request) {
      const connection = await pool.getConnection();
      const barrier = mysqlBarrier<PoolConnection>(connection);
      return await request(
        heldOf(
          (text) => connection.query(text),
          barrier,
          (own) => (text) => own.query(text),
        ),
      ).finally(() => connection.release());
    },
    end: () => pool.end(),
  };
}

function openKysely({ url }: SqlServer): Pool {
  const pool = new pg.Pool({ connectionString: url, max: CONNECTIONS });
  const db = new Kysely<object>({ dialect: new PostgresDialect({ pool }) });
  return {
    hold: (request) =>
      db.connection().execute((held) =>
        request(
          heldOf(
            (text) => sql.raw(text).execute(held),
            kyselyBarrier(held),
            (trx) => (text) => sql.raw(text).execute(trx),
          ),
        ),
      ),
    end: () => db.destroy(),
  };
}

describe.each([
  ['PostgreSQL', startPostgreSql, openPg, { pg: openPg, Kysely: openKysely }],
  ['MariaDB', startMariaDb, openMysql, { mysql2: openMysql }],
])('on %s', (database, start, openDriver, libraries) => {
  let server: SqlServer;
  let ledger: Ledger;

  beforeAll(async () => {
    const started = await start();
    if (started.kind === 'skipped') throw new Error(started.reason);
    server = started;
    ledger = await openLedger(server, 1);
  });
  afterAll(() => ledger.close().then(() => server.stop()));
  beforeEach(() => ledger.query('UPDATE account SET balance = 100'));

  const balance = async () => (await ledger.query('SELECT balance FROM account'))[0]?.['balance'];
  const branch = () =>
    new Branch({ gid: randomUUID(), op: 'action', transactionType: 'saga', branchId: '01' });
  const debit = (held: Held) => held.call(branch(), (query) => query(DEBIT));
  function opened(open: (server: SqlServer) => Pool): Pool {
    const pool = open(server);
    onTestFinished(() => pool.end());
    return pool;
  }

  it.each(Object.entries(libraries))(
    '%s serves more requests than it has connections',
    async (_, open) => {
      const pool = opened(open);
      const cluster = await startCluster({
        services: {
          'http://mail': () => Response.json({}, { headers: { 'assent-barrier': 'none' } }),
        },
      });
      onTestFinished(() => cluster.close());
      const send = (held: Held, isRefused: boolean) =>
        held.send(cluster.client.msg().add({ action: 'http://mail/receipt' }), async (query) => {
          await query(DEBIT);
          if (isRefused) throw new FailureError('no');
        });
      const request = (at: number) =>
        pool.hold((held) =>
          send(held, at % 3 === 0).then(
            () => held.query('SELECT 1'),
            (error: unknown) => expect(error).toBeInstanceOf(FailureError),
          ),
        );
      // As functions, so that time stands still during a commit, and no check-back comes due.
      await Promise.all(
        Array.from({ length: 6 * CONNECTIONS }, (_, at) => cluster.run(() => request(at))),
      );
      await cluster.skip('1s');
      expect([await balance(), cluster.calls.length]).toEqual([92, 8]);
    },
  );

  it("neither commits nor rolls back the request's open transaction", async () => {
    await opened(openDriver).hold(async (held) => {
      await held.query('BEGIN');
      await held.query(DEBIT);
      await expect(debit(held)).rejects.toThrowErrorMatchingInlineSnapshot(
        `[UsageError: the barrier's connection is in a transaction. End that first]`,
      );
      expect(await balance()).toBe(100);
      await held.query('COMMIT');
      await debit(held);
    });
    expect(await balance()).toBe(98);
  });

  it('does not mix two calls in one transaction', async () => {
    await opened(openDriver).hold(async (held) => {
      const first = debit(held);
      await expect(debit(held)).rejects.toThrowErrorMatchingInlineSnapshot(
        `[UsageError: a barrier on a single connection makes one call at a time]`,
      );
      await first;
    });
    expect(await balance()).toBe(99);
  });

  it('keeps a read-only connection from going back into the pool', async () => {
    const pool = opened(openDriver);
    await pool.hold(async (held) => {
      const scope = database === 'PostgreSQL' ? 'SESSION CHARACTERISTICS AS' : 'SESSION';
      await held.query(`SET ${scope} TRANSACTION READ ONLY`);
      await expect(debit(held)).rejects.toThrow(/read.only/i);
    });
    await pool.hold(debit);
    expect(await balance()).toBe(99);
  });
});
