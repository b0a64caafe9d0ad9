// What is particular to PostgreSQL: a restart under a checked-out client, and several tables in one schema.
// An `error` event without a listener would fail this file as an uncaught exception.

import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { Branch, barrierSchema, postgresBarrier, postgresXa } from '../../../src/client/index.ts';
import { type Skipped, type SqlServer, startPostgreSql } from './index.ts';

let server: SqlServer | Skipped;
let pool: pg.Pool;

beforeAll(async () => {
  server = await startPostgreSql();
});
afterAll(async () => {
  if (server.kind !== 'skipped') await server.stop();
});
beforeEach(async ({ skip }) => {
  if (server.kind === 'skipped') return skip(`PostgreSQL: ${server.reason}`);
  pool = new pg.Pool({ connectionString: server.url });
  for (const statement of barrierSchema('postgres')) await pool.query(statement);
});
afterEach(async () => {
  if (server.kind !== 'skipped') await pool.end();
});

const action = (gid: string) =>
  new Branch({ gid, transactionType: 'saga', branchId: '01', op: 'action' });
const nothing = () => Promise.resolve();

type Business = (client: pg.PoolClient) => Promise<void>;

it.each([
  ['a barrier', (work: Business) => postgresBarrier<pg.PoolClient>(pool).call(action('b'), work)],
  ['an XA branch', (work: Business) => postgresXa<pg.PoolClient>(pool).prepare(action('x'), work)],
])('a restart during %s fails the call, and the next one works', async (_, run) => {
  const { process } = server as SqlServer;
  const interrupted = run(async (client) => {
    // Leaves an idle client in the pool, which has no listener of the program.
    await pool.query('SELECT 1');
    const ended = new Promise((resolve) => client.once('end', resolve));
    await process.shutDown();
    await ended;
  });
  await expect(interrupted).rejects.toThrow();
  await process.run();
  let runs = 0;
  await run(async () => {
    runs += 1;
    await nothing();
  });
  expect(runs).toBe(1);
});

it('has several barrier tables in one schema, the first with the constraint that Go names', async () => {
  const tables = ['dtm_barrier.second', 'own.first', 'own.second', 'plain_1', 'plain_2'];
  for (const table of [...tables, ...tables]) {
    for (const statement of barrierSchema('postgres', table)) await pool.query(statement);
  }
  for (const table of tables) {
    const barrier = postgresBarrier<pg.PoolClient>(pool, { table });
    expect((await barrier.call(action('g'), nothing)).kind).toBe('done');
    expect((await barrier.call(action('g'), nothing)).kind).toBe('skipped');
  }
  const { rows } = await pool.query(
    "SELECT conrelid::regclass::text AS t FROM pg_constraint WHERE conname = 'uniq_barrier' ORDER BY 1",
  );
  expect(rows).toEqual([{ t: 'dtm_barrier.barrier' }, { t: 'own.first' }, { t: 'plain_1' }]);
});
