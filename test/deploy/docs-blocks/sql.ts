// Runs SQL on PostgreSQL, or on MariaDB if a block starts with the comment `-- MySQL`.

import { createConnection } from 'mysql2/promise';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import {
  type Skipped,
  type SqlServer,
  startMariaDb,
  startPostgreSql,
} from '../../sdk/databases/index.ts';
import { type Checker, oneByOne } from './sources.ts';

function urlOf(server: SqlServer | Skipped): string {
  if (server.kind === 'skipped') throw new Error(server.reason);
  onTestFinished(() => server.stop());
  return server.url;
}

/** Nothing is committed, so every block starts with an empty database. */
async function runOnPostgreSql(url: string, text: string): Promise<void> {
  const client = new pg.Client(url);
  await client.connect();
  await client.query(`BEGIN; ${text}`).finally(() => client.end());
}

/** MariaDB cannot roll DDL back, so the databases that a block has made are dropped. */
async function runOnMariaDb(uri: string, text: string): Promise<void> {
  const connection = await createConnection({ uri, multipleStatements: true });
  try {
    await connection.query('DROP DATABASE IF EXISTS dtm_barrier');
    await connection.query(`DROP DATABASE IF EXISTS reader; CREATE DATABASE reader; USE reader`);
    await connection.query(text);
  } finally {
    await connection.end();
  }
}

export const checkSql: Checker = async (blocks, folder) => {
  const [postgres, mariadb] = await Promise.all([
    startPostgreSql().then(urlOf),
    startMariaDb().then(urlOf),
  ]);
  const check = oneByOne(async (text, block) => {
    if (block.text.startsWith('-- MySQL')) await runOnMariaDb(mariadb, text);
    else await runOnPostgreSql(postgres, text);
    return [];
  });
  return check(blocks, folder);
};
