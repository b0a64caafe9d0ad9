// XA on MariaDB while the connection that prepared a branch is closing.

import { createPool, type Pool, type PoolConnection } from 'mysql2/promise';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { barrierSchema, mysqlXa } from '../../../src/client/index.ts';
import { until } from '../../support/local-cluster.ts';
import { type Skipped, type SqlServer, startMariaDb } from './index.ts';

/** The server frees these between releasing the xid and detaching from InnoDB. */
const SLOW_DISCONNECT = `SET ${Array.from({ length: 100_000 }, (_, n) => `@v${n} = 1`).join()}`;
const UNKNOWN_XID = 1397;

const branchOf = (id: number) => ({ transactionType: 'xa', gid: `g${id}`, branchId: '01' });

describe('XA on MariaDB', () => {
  let server: SqlServer | Skipped;
  let pool: Pool;

  beforeEach(async ({ skip }) => {
    server = await startMariaDb(['--log-bin']);
    if (server.kind === 'skipped') return skip(server.reason);
    pool = createPool({ uri: server.url });
    for (const statement of barrierSchema('mysql')) await pool.query(statement);
    await pool.query('CREATE TABLE payment (id INT PRIMARY KEY)');
  });
  afterEach(async () => {
    if (server.kind === 'skipped') return;
    await pool.end();
    await server.stop();
  });

  const rowsOf = async (sql: string) => (await pool.query(sql))[0] as unknown[];
  const payments = () => rowsOf('SELECT id FROM payment');

  /** As other clients do: the branch stays attached to the connection. */
  async function prepareAttached(id: number, ...statements: string[]): Promise<PoolConnection> {
    const holder = await pool.getConnection();
    const xid = `'g${id}-01'`;
    const business = [`INSERT INTO payment VALUES (${id})`, ...statements];
    for (const sql of [`XA START ${xid}`, ...business, `XA END ${xid}`, `XA PREPARE ${xid}`]) {
      await holder.query(sql);
    }
    return holder;
  }

  /** Commits as early as the server allows, until one such commit has no effect. */
  async function orphanBranch(): Promise<number> {
    let id = 0;
    return await until('a branch is orphaned', 60_000, async () => {
      id += 1;
      const row = `INSERT INTO dtm_barrier.barrier (trans_type, gid, branch_id, op, barrier_id, reason)
        VALUES ('xa', 'g${id}', '01', 'action', '01', 'action')`;
      const committer = await pool.getConnection();
      (await prepareAttached(id, row, SLOW_DISCONNECT)).destroy();
      const errnoOfCommit = () =>
        committer.query(`XA COMMIT 'g${id}-01'`).then(
          () => 0,
          (error: unknown) => (error as { errno: number }).errno,
        );
      while ((await errnoOfCommit()) === UNKNOWN_XID);
      committer.release();
      return (await payments()).length < id ? id : undefined;
    });
  }

  it('commits each branch, however slowly its connection closes', async () => {
    const resource = mysqlXa(pool);
    for (let id = 1; id <= 20; id += 1) {
      await resource.prepare(branchOf(id), async (connection) => {
        await connection.query(`INSERT INTO payment VALUES (${id})`);
        await connection.query(SLOW_DISCONNECT);
      });
      await resource.finish(branchOf(id), 'commit');
    }
    expect(await payments()).toHaveLength(20);
    // A replica gets both phases.
    const log = JSON.stringify(await rowsOf('SHOW BINLOG EVENTS'));
    expect([log.split('XA PREPARE').length, log.split('XA COMMIT').length]).toEqual([21, 21]);
  });

  it('calls an orphaned branch neither committed nor lost, and commits it after a restart', async () => {
    const id = await orphanBranch();
    const dirty = createPool({ uri: (server as SqlServer).url, connectionLimit: 1 });
    await dirty.query('SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED');
    await expect(mysqlXa(dirty).finish(branchOf(id), 'commit')).rejects.toThrow('restart the');
    await expect(mysqlXa(dirty).finish(branchOf(id), 'rollback')).rejects.toThrow('restart the');
    await dirty.end();
    const { process, url } = server as SqlServer;
    await pool.end();
    await process.kill();
    await process.run();
    pool = createPool({ uri: url });
    await mysqlXa(pool).finish(branchOf(id), 'commit');
    expect(await payments()).toHaveLength(id);
  });

  it('does not take "unknown xid" for an answer while the branch is attached', async () => {
    const holder = await prepareAttached(1);
    await expect(mysqlXa(pool).finish(branchOf(1), 'commit')).rejects.toThrow('XAER_NOTA');
    holder.destroy();
    // The server refreshes this table only after 0.1 s without a read.
    const detached = `SELECT 1 FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = 0`;
    await until('InnoDB has detached the branch', 30_000, async () => {
      await pool.query('DO SLEEP(0.15)');
      return (await rowsOf(detached))[0];
    });
    // Its client has used no barrier table.
    await mysqlXa(pool, { table: 'bank.none' }).finish(branchOf(1), 'commit');
    expect(await payments()).toEqual([{ id: 1 }]);
  });
});
