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

/** The options of a client with the token in this variable, if that is set. */
function accessBy(variable: string) {
  const token = process.env[variable];
  return { endpoints, ...(token !== undefined && { token }) } as const;
}

const client = assent.createClient({
  ...accessBy('ASSENT_TOKEN'),
  signingKeys: { file: 'shop-keys.json' },
  targets: [
    { target: STRIPE, headers: { Authorization: { prefix: 'Bearer', env: 'STRIPE_KEY' } } },
  ],
});

// Erasure needs the role `operator`, which cannot start transactions.
const operator = assent.createClient(accessBy('ASSENT_OPERATOR_TOKEN'));

const worker = client.worker({ queue: 'back-office', workflows: [nightly, batch, payout] });

const app = fastify({ logger: { level: 'error' } });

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

await worker.schedule(nightly, undefined, {
  id: 'nightly',
  cron: process.env['PAYOUT_CRON'] ?? '30 2 * * *',
  timeZone: 'Europe/Berlin',
  overlap: 'skip',
});
console.log(`ready at ${OFFICE}`);
