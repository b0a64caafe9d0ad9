// Payments that are pending at their provider: how busy they keep the leader's main thread, how many
// lookups the provider gets under a rate limit, and how long a new payment then takes. Linux only.
//
//   npm run bench -- pending-payments --payments 100000 --per-second 100

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient, newGid, stripe } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { mainThreadMs } from './lib/main-thread.ts';

const { values } = parseArgs({
  options: {
    payments: { type: 'string', default: '100000' },
    /** The target's rate limit. The default is Stripe's. */
    'per-second': { type: 'string', default: '100' },
  },
});
const [COUNT, RATE] = [Number(values.payments), Number(values['per-second'])];
/** Covers the compactions that follow the submits. */
const SETTLE_MS = 45_000;
const MEASURE_S = 60;
/** What 100,000 payments need once they are an hour old. Younger ones are looked up more often. */
const STEADY_RATE = 31;

let [createdCount, lookupCount] = [0, 0];
const server = createServer((request, response) => {
  const isLookup = request.method === 'GET';
  const id = isLookup ? request.url?.split('/').at(-1) : `pi_${createdCount++}`;
  if (isLookup) lookupCount += 1;
  request.resume();
  response.end(JSON.stringify({ id, status: 'processing' }));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const cluster = await LocalCluster.create({ nodes: 3 });
const client = createClient({ endpoints: cluster.nodes.map(({ url }) => url) });
const payload = { amount: 4900, currency: 'eur', payment_method: 'pm_sepa' };
const debit = stripe.at(origin).saga.paymentIntent({ payload });
const pay = (): Promise<unknown> => client.saga({ gid: newGid() }).add(debit).submit();

async function limit(callsPerSecond: number, path?: string): Promise<void> {
  const { url } = await cluster.leader();
  const body = JSON.stringify({ callsPerSecond, path, reason: 'benchmark', force: true });
  const response = await fetch(`${url}/v1/targets/${encodeURIComponent(origin)}/limits`, {
    method: 'POST',
    body,
  });
  if (!response.ok) throw new Error(await response.text());
}

async function untilCreated(count: number): Promise<void> {
  await until('the payments are made', 3_600_000, () =>
    Promise.resolve(createdCount >= count || undefined),
  );
}

async function measure(callsPerSecond: number): Promise<void> {
  const { child } = await cluster.leader();
  const before = { cpuMs: mainThreadMs(child?.pid), lookupCount, atMs: performance.now() };
  await pause(1_000 * MEASURE_S);
  const elapsedMs = performance.now() - before.atMs;
  const share = (100 * (mainThreadMs(child?.pid) - before.cpuMs)) / elapsedMs;
  const rate = (1_000 * (lookupCount - before.lookupCount)) / elapsedMs;
  console.log(
    `${COUNT} pending: the leader's main thread is ${share.toFixed(1)} % busy, with ${rate.toFixed(1)} lookups a second under a limit of ${callsPerSecond}`,
  );
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  // At first only the lookups are limited, or it would take too long to make the payments.
  await limit(RATE, '/v1/payment_intents/*');
  let submitted = 0;
  const submit = async (): Promise<void> => {
    while (submitted++ < COUNT) await pay();
  };
  await Promise.all(Array.from({ length: 64 }, submit));
  await untilCreated(COUNT);
  await limit(RATE);
  await pause(SETTLE_MS);
  await measure(RATE);
  await limit(STEADY_RATE);
  await measure(STEADY_RATE);
  const [startMs, earlierCount] = [performance.now(), createdCount];
  await pay();
  await untilCreated(earlierCount + 1);
  console.log(
    `a new payment reaches the provider after ${Math.round(performance.now() - startMs)} ms`,
  );
} finally {
  server.close().closeAllConnections();
  await cluster.destroy();
}
