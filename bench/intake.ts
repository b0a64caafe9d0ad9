// What a worker with default settings takes from a backlog: how long a checkout waits behind a batch
// on a small pool, and whether quick workflows, slow services and waits for other workflows suffer.
//
//   npm run bench -- intake --rounds 3 [--main ANOTHER_BUILD/dist/server/main.js]

import { globalAgent } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Semaphore } from '../src/client/core/semaphore.ts';
import { createClient, createWorkflow, typed, type Workflow } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '1' },
    main: { type: 'string' },
    /** The names of the loads, separated by commas. Default: all. */
    loads: { type: 'string' },
  },
});
const POOL_SIZE = 10;
const QUERY_MS = 150;
const CHECKOUT_INTERVAL_MS = 1_000;

/** The SDK cannot see this pool, just as it cannot see that of an ORM or of another service. */
const pool = new Semaphore(POOL_SIZE);
const query = (): Promise<void> => pool.run(() => pause(QUERY_MS));

const cluster = await LocalCluster.create({ nodes: 1, ...(values.main && { main: values.main }) });
const client = createClient({ endpoints: cluster.nodes.map(({ url }) => url) });

function workflowOf(name: string, step: (at: number) => unknown): Workflow<number> {
  return createWorkflow({
    name,
    input: typed<number>(),
    async run(flow, at) {
      await flow.step('work', () => step(at), { readOnly: true });
    },
  });
}

const checkout = workflowOf('checkout', query);
const other = workflowOf('other', () => undefined);

interface Load {
  readonly count: number;
  readonly step: (at: number, queue: string) => unknown;
  readonly hasCheckouts?: true;
}

const LOADS: Readonly<Record<string, Load>> = {
  quick: { count: 4_000, step: () => undefined },
  pool: { count: 1_200, step: query, hasCheckouts: true },
  'service-1s': { count: 2_000, step: () => pause(1_000) },
  'service-4s': { count: 2_000, step: () => pause(4_000) },
  'service-varying': { count: 2_000, step: (at) => pause(100 + ((at * 7_919) % 4_000)) },
  'other-workflows': {
    count: 500,
    step: async (at, queue) => {
      const handle = await client.startWorkflow(other, at, { gid: `${queue}-other-${at}`, queue });
      await handle.result();
    },
  },
};

async function fill(batch: Workflow<number>, queue: string, count: number): Promise<void> {
  let started = 0;
  const start = async (): Promise<void> => {
    for (let at = started++; at < count; at = started++)
      await client.startWorkflow(batch, at, { gid: `${queue}-${at}`, queue });
  };
  await Promise.all(Array.from({ length: 16 }, start));
}

/** From its start until its result. */
async function checkoutMs(queue: string, at: number): Promise<number> {
  const startMs = performance.now();
  const gid = `${queue}-checkout-${at}`;
  await (await client.startWorkflow(checkout, at, { gid, queue })).result();
  return performance.now() - startMs;
}

async function measure(name: string, load: Load, queue: string): Promise<void> {
  let [doneCount, connectionsMax] = [0, 0];
  const batch = workflowOf('batch', async (at) => {
    await load.step(at, queue);
    doneCount += 1;
  });
  await fill(batch, queue, load.count);
  const checkouts: Promise<number>[] = [];
  const timers = [
    setInterval(() => {
      if (load.hasCheckouts) checkouts.push(checkoutMs(queue, checkouts.length));
    }, CHECKOUT_INTERVAL_MS),
    setInterval(() => {
      connectionsMax = Math.max(connectionsMax, Object.values(globalAgent.sockets).flat().length);
    }, 10),
  ];
  const startMs = performance.now();
  const worker = client.worker({ queue, workflows: [batch, checkout, other] });
  await until('all have run', 600_000, async () => doneCount >= load.count || undefined);
  const seconds = (performance.now() - startMs) / 1_000;
  for (const timer of timers) clearInterval(timer);
  const waits = (await Promise.all(checkouts)).map((ms) => ms / 1_000).sort((a, b) => a - b);
  await worker.close();
  const [median, longest] = [waits[waits.length >> 1], waits.at(-1)].map((s) => s?.toFixed(2));
  const latency = waits.length > 0 ? `; a checkout took ${median} s, at most ${longest} s` : '';
  console.log(
    `${name}: ${load.count} in ${seconds.toFixed(1)} s, with at most ${connectionsMax} busy connections${latency}`,
  );
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  const loads = Object.entries(LOADS).filter(
    ([name]) => values.loads?.split(',').includes(name) ?? true,
  );
  for (let round = 0; round < Number(values.rounds); round += 1)
    for (const [name, load] of loads) await measure(name, load, `${name}-${round}`);
} finally {
  await cluster.destroy();
}
