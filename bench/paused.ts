// Workflows that a rule has paused: how busy they keep the leader's main thread, and whether a resume
// drains them at its rate. Linux only.
//
//   npm run bench -- paused --workflows 100000 --per-second 200

import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient, createWorkflow, newGid } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { mainThreadMs } from './lib/main-thread.ts';

const { values } = parseArgs({
  options: {
    workflows: { type: 'string', default: '100000' },
    'per-second': { type: 'string', default: '200' },
  },
});
const [COUNT, RATE] = [Number(values.workflows), Number(values['per-second'])];
/** Covers the compactions that follow the starts. */
const SETTLE_MS = 45_000;
const MEASURE_MS = 60_000;
const SCRAPE_MS = 15_000;
const RULE = { name: 'payout', reason: 'benchmark' };

let paidCount = 0;
const pay = (): void => {
  paidCount += 1;
};
const payout = createWorkflow({
  name: RULE.name,
  run: (flow) => flow.step('pay', pay, { compensate: false }),
});
const cluster = await LocalCluster.create({ nodes: 3 });
const client = createClient({ endpoints: cluster.nodes.map(({ url }) => url) });
const worker = client.worker({ queue: 'payouts', workflows: [payout] });

async function request(path: string, body?: object): Promise<string> {
  const init = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch((await cluster.leader()).url + path, init);
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

async function pausedCount(): Promise<number> {
  const { pauses } = JSON.parse(await request('/v1/pauses')) as { pauses: { waiting: number }[] };
  return pauses[0]?.waiting ?? 0;
}

/** With a scrape of the leader's metrics, which counts the unfinished transactions. */
async function measureIdle(): Promise<void> {
  const { child } = await cluster.leader();
  const [cpuMs, startMs] = [mainThreadMs(child?.pid), performance.now()];
  for (let atMs = 0; atMs < MEASURE_MS; atMs += SCRAPE_MS)
    await Promise.all([request('/metrics'), pause(SCRAPE_MS)]);
  const share = (100 * (mainThreadMs(child?.pid) - cpuMs)) / (performance.now() - startMs);
  console.log(
    `${await pausedCount()} paused, ${paidCount} paid: the leader's main thread is ${share.toFixed(1)} % busy`,
  );
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  await request('/v1/pauses', RULE);
  let started = 0;
  const start = async (): Promise<void> => {
    while (started++ < COUNT) await worker.start(payout, undefined, { gid: newGid() });
  };
  await Promise.all(Array.from({ length: 64 }, start));
  await until('all are paused', 3_600_000, async () => (await pausedCount()) >= COUNT || undefined);
  await pause(SETTLE_MS);
  await measureIdle();
  await request('/v1/pauses/resume', { ...RULE, ratePerSecond: RATE });
  const startMs = performance.now();
  await until('all are paid', 3_600_000, () => Promise.resolve(paidCount >= COUNT || undefined));
  const rate = (1_000 * paidCount) / (performance.now() - startMs);
  console.log(`${paidCount} paid, at ${rate.toFixed(1)} a second under a rate of ${RATE}`);
} finally {
  await worker.close();
  await cluster.destroy();
}
