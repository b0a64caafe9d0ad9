// PostgreSQL with fsync, for the peers that need it. With three nodes, a commit waits for one of
// two standbys.

import pg from 'pg';
import { startPostgreSql, startStandby } from '../../test/sdk/databases/postgresql.ts';
import type { SqlServer } from '../../test/sdk/databases/types.ts';
import type { Defer } from './servers.ts';

const SETTINGS = [
  'fsync=on',
  'synchronous_commit=on',
  'shared_buffers=512MB',
  'max_wal_size=4GB',
  'max_connections=500',
];

export async function runSql(
  server: SqlServer,
  database: string,
  ...statements: string[]
): Promise<void> {
  const { host, port, user, password } = server;
  const client = new pg.Client({ host, port, user, password, database });
  await client.connect();
  try {
    for (const statement of statements) await client.query(statement);
  } finally {
    await client.end();
  }
}

export async function startDatabase(nodes: number, defer: Defer) {
  const primary = await startPostgreSql(SETTINGS);
  if (primary.kind === 'skipped') throw new Error(primary.reason);
  defer(() => primary.stop());
  const processes = [primary.process];
  while (processes.length < nodes) {
    const standby = await startStandby(primary, SETTINGS);
    defer(() => standby.stop());
    processes.push(standby);
  }
  if (nodes > 1) {
    const quorum = `ALTER SYSTEM SET synchronous_standby_names = 'ANY ${Math.floor(nodes / 2)} (*)'`;
    await runSql(primary, primary.database, quorum, 'SELECT pg_reload_conf()');
  }
  return { primary, processes };
}
