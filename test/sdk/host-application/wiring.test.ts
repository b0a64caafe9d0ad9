// test/sdk/orms/wiring.test.ts checks the same with each ORM's hooks and replicas.

import pg from 'pg';
import { it, onTestFinished } from 'vitest';
import { postgresBarrier } from '../../../src/client/index.ts';
import { startPostgreSql } from '../databases/index.ts';
import { note } from './frameworks.ts';
import { checkWiring, openDatabases, type Store } from './wiring.ts';

function storeOf(pool: pg.Pool): Store<pg.PoolClient> {
  return {
    barrier: postgresBarrier<pg.PoolClient>(pool),
    async transaction(work) {
      const client = await pool.connect();
      try {
        await client.query('BEGIN');
        await work(client);
        await client.query('COMMIT');
      } catch (error) {
        await client.query('ROLLBACK');
        throw error;
      } finally {
        client.release();
      }
    },
    async read(client, id) {
      const sql = 'SELECT balance FROM account WHERE id = $1';
      const { rows } = await client.query<{ balance: number }>(sql, [id]);
      note('read');
      return Number(rows[0]?.balance);
    },
    write: (client, id, balance) =>
      client.query('UPDATE account SET balance = $2 WHERE id = $1', [id, balance]),
    close: () => pool.end(),
  };
}

it('a function does the same as a handler and as an ordinary route', async () => {
  const server = await startPostgreSql();
  if (server.kind === 'skipped') throw new Error(server.reason);
  onTestFinished(() => server.stop());
  const databases = await openDatabases(server);
  onTestFinished(() => databases.ledger.close());
  await checkWiring(databases, storeOf(new pg.Pool({ connectionString: server.url })), ['read']);
});
