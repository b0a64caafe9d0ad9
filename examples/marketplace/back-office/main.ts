// Pays out the larger wallets every night, and erases a seller's transactions on request.

import * as assent from 'assent/client';
import { sql } from 'drizzle-orm';
import fastify from 'fastify';
import { Amount, Batch, STRIPE } from '../model.ts';
import { db } from '../wallet.ts';
import { batch, payout } from '../workflows.ts';

const PORT = Number(process.env['OFFICE_PORT'] ?? 3002);
const OFFICE = `http://127.0.0.1:${PORT}`;

/** The wallets of 100 euros or more, with at most 10,000 euros of each. */
async function payableAmounts() {
  const { rows } = await db.execute(sql`
    SELECT seller, LEAST(cents, 1000000)::int AS cents FROM wallets
    WHERE cents >= 10000 ORDER BY wallets.cents DESC LIMIT 1000`);
  return Batch.parse(rows);
}

const nightly = assent.createWorkflow({
  name: 'nightly',
  async run(flow) {
    const amounts = await flow.step('wallets', payableAmounts, { readOnly: true });
    return flow.executeChild('batch', batch, amounts);
  },
});

const endpoints = (process.env['ASSENT_URLS'] ?? 'http://127.0.0.1:36789').split(',');

const client = assent.createClient({
  endpoints,
  signingKeys: { file: 'shop-keys.json' },
  targets: [
    { target: STRIPE, headers: { Authorization: { prefix: 'Bearer', env: 'STRIPE_KEY' } } },
  ],
});

// Erasure needs the role `operator`, which cannot start transactions.
const token = process.env['ASSENT_OPERATOR_TOKEN'];
const operator = assent.createClient({ endpoints, ...(token !== undefined && { token }) });

const worker = client.worker({
  callback: `${OFFICE}/internal/callback`,
  workflows: [nightly, batch, payout],
});

// The cluster signs its callbacks, and the router rejects all others.
const router = assent.createRouter(
  { '/callback': worker },
  { signature: { keys: { file: 'office-keys.json' }, audience: OFFICE, callers: 'any' } },
);

const app = fastify({ logger: { level: 'error' } });
app.register(router.fastify, { prefix: '/internal' });

app.delete('/sellers/:seller/history', async ({ params }, reply) => {
  const { data } = Amount.pick({ seller: true }).safeParse(params);
  if (data === undefined) return reply.code(400).send({ message: 'that is no id of a seller' });
  return await operator.erase({ label: `seller=${data.seller}`, reason: 'the seller has asked' });
});

await app.listen({ host: '127.0.0.1', port: PORT });

process.once('SIGTERM', () => {
  void worker.close().then(async () => {
    await app.close();
    await db.$client.end();
  });
});

// Fails now, and not at night, if the cluster cannot reach the callback.
await worker.verify();

await worker.schedule(nightly, undefined, {
  id: 'nightly',
  cron: process.env['PAYOUT_CRON'] ?? '30 2 * * *',
  timeZone: 'Europe/Berlin',
});
console.log(`ready at ${OFFICE}`);
