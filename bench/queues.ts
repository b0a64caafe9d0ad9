// What queues cost the leader when they are idle: due workflows without a worker, and workers
// without work. Then one worker drains the backlog. Linux only.
//
//   npm run bench -- queues --workflows 100000 --workers 1000

import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient, createWorkflow, typed } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { mainThreadCpuMicros, pidOf, residentMiB } from '../test/support/processes.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';

const { values } = parseArgs({
  options: {
    workflows: { type: 'string', default: '100000' },
    workers: { type: 'string', default: '1000' },
    /** Each idle state is measured this long, which covers the leader's scans of once a minute. */
    seconds: { type: 'string', default: '60' },
  },
});
const COUNT = Number(values.workflows);
const SCRAPE_MS = 15_000;
/** Covers the compactions that follow the starts. */
const SETTLE_MS = 30_000;
const queue = 'shop';

let doneCount = 0;
const job = createWorkflow({
  name: 'job',
  input: typed<number>(),
  async run(flow) {
    await flow.step('first', () => 0, { readOnly: true });
    await flow.step('second', () => ++doneCount, { readOnly: true });
  },
});

const cluster = await LocalCluster.create({ nodes: 3 });
const endpoints = cluster.nodes.map(({ url }) => url);
const client = createClient({ endpoints });

/** With a scrape of each node's metrics, which counts the unfinished transactions. */
async function idle(what: string): Promise<void> {
  const leaderId = (await cluster.leader()).id;
  const pid = pidOf(cluster.nodes.find(({ id }) => id === leaderId)?.child);
  const [startMs, startMicros] = [performance.now(), mainThreadCpuMicros(pid)];
  const scrape = (url: string): Promise<string> =>
    fetch(`${url}/metrics`).then((one) => one.text());
  for (let atMs = 0; atMs < 1_000 * Number(values.seconds); atMs += SCRAPE_MS)
    await Promise.all([...endpoints.map(scrape), pause(SCRAPE_MS)]);
  const percent = (mainThreadCpuMicros(pid) - startMicros) / 10 / (performance.now() - startMs);
  console.log(
    `${what}: the leader's main thread is ${percent.toFixed(1)} % busy; ${residentMiB(pid).toFixed(0)} MiB resident`,
  );
}

/** Each has its own connection, and they spread over the nodes. */
async function idleWorkers(): Promise<void> {
  const workers = [];
  for (let at = 0; at < Number(values.workers); at += 1) {
    const own = createClient({ endpoints: [endpoints[at % endpoints.length] ?? ''] });
    workers.push(own.worker({ queue, workflows: [job] }));
    await pause(3);
  }
  await pause(10_000);
  await idle(`${workers.length} idle workers`);
  await Promise.all(workers.map((worker) => worker.close()));
}

async function backlog(): Promise<void> {
  let started = 0;
  const start = async (): Promise<void> => {
    for (let at = started++; at < COUNT; at = started++)
      await client.startWorkflow(job, at, { gid: `job-${at}`, queue });
  };
  await Promise.all(Array.from({ length: 64 }, start));
  await pause(SETTLE_MS);
  await idle(`${COUNT} due, and no worker`);
  await idle('a minute later');
  const startMs = performance.now();
  const worker = client.worker({ queue, workflows: [job] });
  await until('all have run', 3_600_000, async () => doneCount >= COUNT || undefined);
  const seconds = (performance.now() - startMs) / 1_000;
  await worker.close();
  console.log(
    `one worker drained them in ${seconds.toFixed(0)} s, ${(COUNT / seconds).toFixed(0)} a second; ${doneCount} second steps`,
  );
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  await idle('empty');
  if (Number(values.workers) > 0) await idleWorkers();
  if (COUNT > 0) await backlog();
} finally {
  await cluster.destroy();
}
