// The barrier of an app, on PostgreSQL or MySQL. It connects at its first use.

import mysql from 'mysql2/promise';
import pg from 'pg';
import {
  type Barrier,
  type Branch,
  mysqlBarrier,
  postgresBarrier,
} from '../../../../src/client/index.ts';

export interface Connection {
  query(text: string, values: string[]): Promise<unknown>;
}

export interface Database {
  readonly barrier: Barrier<Connection>;
  noteEffect(connection: Connection, branch: Branch): Promise<unknown>;
  close(): Promise<void>;
}

function noting(values: string): Database['noteEffect'] {
  return (connection, { gid, op }) =>
    connection.query(`INSERT INTO effect (gid, op) VALUES (${values})`, [gid, op]);
}

export function openDatabase(url: string | undefined): Database {
  if (url?.startsWith('mysql') === true) {
    const pool = mysql.createPool(url);
    return {
      barrier: mysqlBarrier<mysql.PoolConnection>(pool),
      noteEffect: noting('?, ?'),
      close: () => pool.end(),
    };
  }
  const pool = new pg.Pool({ connectionString: url });
  return {
    barrier: postgresBarrier<pg.PoolClient>(pool),
    noteEffect: noting('$1, $2'),
    close: () => pool.end(),
  };
}
