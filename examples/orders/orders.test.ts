// The order service's tests. They empty the database of TEST_DATABASE_URL.

// excerpt: setup
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explore, startCluster, type TestCluster } from 'assent/testing';
import pg from 'pg';
import { createApp } from './app.ts';
import { createTables } from './database.ts';
import { SELF } from './model.ts';
import { order } from './workflow.ts';

const connectionString = process.env['TEST_DATABASE_URL'];
assert.ok(connectionString, 'TEST_DATABASE_URL must name a database that may be emptied');
const pool = new pg.Pool({ connectionString, allowExitOnIdle: true });
await createTables(pool);

const BOOK = { customer: 'ada', item: 'book', cents: 1200 };
const UNTOUCHED = { count: 10, cents: 5000, payments: 0 };
const SOLD = { count: 9, cents: 3800, payments: 1 };

async function setup(cluster: TestCluster) {
  await pool.query(`DELETE FROM dtm_barrier.barrier; DELETE FROM payment;
    UPDATE stock SET count = 10; UPDATE account SET cents = 5000`);
  const { app, worker } = createApp(cluster.client, pool, { signature: false });
  cluster.serve(SELF, app);
  return worker;
}

async function totals(): Promise<unknown> {
  const payments = 'SELECT count(*)::int AS payments FROM payment';
  const sql = `SELECT count, cents, payments FROM stock, account, (${payments}) AS counted`;
  return (await pool.query(sql)).rows[0];
}
// excerpt end

// excerpt: time
await test('an order that is approved on the third day is charged', async (t) => {
  const cluster = await startCluster();
  t.after(() => cluster.close());
  const worker = await setup(cluster);
  const handle = await cluster.run(worker.start(order, BOOK));
  await cluster.skip('71h');
  await handle.signal('approval', { approved: true });
  assert.ok((await cluster.run(handle.result())).paymentId > 0);
  assert.deepEqual(await totals(), SOLD);
});

await test('a reservation is released after three days without an approval', async (t) => {
  const cluster = await startCluster();
  t.after(() => cluster.close());
  const worker = await setup(cluster);
  const handle = await cluster.run(worker.start(order, BOOK));
  await cluster.skip('71h');
  assert.deepEqual(await totals(), { ...UNTOUCHED, count: 9 });
  await cluster.skip('2h');
  assert.deepEqual(await totals(), UNTOUCHED);
  await assert.rejects(handle.result(), /not approved/);
});
// excerpt end

// excerpt: failures
await test('whatever fails, an order is sold and paid once, or not at all', async (t) => {
  const { summary } = await explore({
    setup,
    async transaction(_cluster, worker) {
      const handle = await worker.start(order, BOOK, { gid: 'order-1' });
      await handle.signal('approval', { approved: true });
    },
    async invariant(_worker, { status }) {
      assert.deepEqual(await totals(), status === 'succeed' ? SOLD : UNTOUCHED);
    },
    depth: 1,
  });
  t.diagnostic(summary);
});
// excerpt end
