// The databases of barriers, with the table `effect`.

import mysql from 'mysql2/promise';
import pg from 'pg';
import { barrierSchema } from '../../../../src/client/index.ts';
import { startMariaDb } from '../../databases/mariadb.ts';
import { startMeasuredPostgreSql } from '../../databases/measured-postgresql.ts';
import { DEADLOCK_SCHEMA } from './database-faults.ts';

export type Dialect = 'postgres' | 'mysql';
type Rows = readonly { readonly op: string }[];

export interface Database {
  readonly url: string;
  /** The ops of the handlers and local transactions that have committed, in their order. */
  effects(gid: string): Promise<readonly string[]>;
  /**
   * Commits the row of a two-phase message with this gid, as dtm's barriers do. False: the barrier
   * keeps it out. Only for PostgreSQL.
   */
  commitMessage(gid: string): Promise<boolean>;
  /** The id to which check-backs are addressed, read as an operator reads it. */
  id(): Promise<string | undefined>;
  /** The URL of another database on the same server, with the table `effect`. Only for MariaDB. */
  neighbour(): Promise<string>;
  /** Inserts the identity row of a message as 1.0.0-rc.5 does. */
  sendAsRc5(id: string): Promise<unknown>;
  /** Deletes the barrier's rows. */
  prune(gid: string): Promise<unknown>;
  /** Makes the barrier's rows of the gids that begin so two days old. Only for PostgreSQL. */
  age(prefix: string): Promise<unknown>;
  /** How many transactions wait for a lock. Only for MariaDB. */
  lockWaits(): Promise<number>;
  /** Runs `work` on a large table, and returns the statements that have scanned it. Only for PostgreSQL. */
  scansOf(work: () => Promise<void>): Promise<string | undefined>;
  stop(): Promise<void>;
}

async function queryPostgres(url: string, text: string, values: string[]): Promise<Rows> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  return (
    await client.query<Rows[number]>(text.replace('?', '$$1'), values).finally(() => client.end())
  ).rows;
}

async function queryMysql(url: string, text: string, values: string[]): Promise<Rows> {
  const connection = await mysql.createConnection(url);
  const [rows] = await connection.query(text, values).finally(() => connection.end());
  return rows as unknown as Rows;
}

export async function startDatabase(dialect: Dialect): Promise<Database> {
  const isMysql = dialect === 'mysql';
  const server = await (isMysql ? startMariaDb() : startMeasuredPostgreSql());
  if (server.kind === 'skipped')
    throw new Error(`the suite needs ${isMysql ? 'MariaDB' : 'PostgreSQL'}: ${server.reason}`);
  const query = (text: string, ...values: string[]) =>
    (isMysql ? queryMysql : queryPostgres)(server.url, text, values);
  try {
    for (const statement of barrierSchema(dialect)) await query(statement);
    await query('CREATE TABLE effect (id SERIAL PRIMARY KEY, gid TEXT, op TEXT)');
    if (!isMysql) for (const statement of DEADLOCK_SCHEMA) await query(statement);
  } catch (error) {
    await server.stop();
    throw error;
  }
  return {
    url: server.url,
    stop: () => server.stop(),
    commitMessage: async (gid) => {
      const rows = await query(
        "INSERT INTO dtm_barrier.barrier (trans_type, gid, branch_id, op, barrier_id, reason) VALUES ('msg', ?, '00', 'msg', '01', 'msg') ON CONFLICT DO NOTHING RETURNING op",
        gid,
      );
      return rows.length > 0;
    },
    id: async () =>
      (await query("SELECT reason AS op FROM dtm_barrier.barrier WHERE gid = ''"))[0]?.op,
    neighbour: async () => {
      await query('CREATE DATABASE IF NOT EXISTS neighbour');
      await query('CREATE TABLE IF NOT EXISTS neighbour.effect LIKE effect');
      return Object.assign(new URL(server.url), { pathname: '/neighbour' }).href;
    },
    sendAsRc5: (id) =>
      query(
        "INSERT INTO dtm_barrier.barrier (trans_type, gid, branch_id, op, barrier_id, reason) VALUES ('msg', ?, '00', 'msg', '01-sent', '0aZ3kQ9xT2mB7cV5nL1pRw')",
        id,
      ),
    prune: (gid) => query('DELETE FROM dtm_barrier.barrier WHERE gid = ?', gid),
    age: (prefix) =>
      query(
        "UPDATE dtm_barrier.barrier SET create_time = now() - INTERVAL '2 days' WHERE starts_with(gid, ?)",
        prefix,
      ),
    scansOf: async (work) => {
      await query('SELECT fill_barrier()');
      await work();
      return (await query('SELECT barrier_scans() AS op'))[0]?.op;
    },
    lockWaits: async () => {
      const [row] = await query(
        "SELECT variable_value AS op FROM information_schema.global_status WHERE variable_name = 'Innodb_row_lock_current_waits'",
      );
      return Number(row?.op);
    },
    effects: async (gid) =>
      (await query('SELECT op FROM effect WHERE gid = ? ORDER BY id', gid)).map(({ op }) => op),
  };
}
