// Sleeping workflows: the CPU and memory of three nodes that hold many of them, against the same
// nodes while empty, and how late they wake after the leader was killed. Linux only.
//
//   npm run bench -- sleepers --workflows 100000 --per-second 500

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient, createWorkflow, newGid, typed } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';

const { values } = parseArgs({
  options: {
    workflows: { type: 'string', default: '100000' },
    /** The rate at which they are due. */
    'per-second': { type: 'string', default: '500' },
    /** From the start of the first until it is due: enough to start all, and to measure five minutes earlier. */
    'asleep-seconds': { type: 'string', default: '540' },
  },
});
const COUNT = Number(values.workflows);
const SCRAPE_MS = 15_000;
const IDLE_MS = 2 * SCRAPE_MS;
/** Covers the compactions that follow the starts. */
const SETTLE_MS = 45_000;
const TICK_MS = 10;

const latenessMs: number[] = [];
const sleeper = createWorkflow({
  name: 'sleeper',
  input: typed<{ sleepMs: number; dueMs: number }>(),
  async run(flow, { sleepMs, dueMs }) {
    await flow.sleep('nap', sleepMs);
    await flow.step('wake', () => void latenessMs.push(Date.now() - dueMs), { compensate: false });
  },
});

const cluster = await LocalCluster.create({ nodes: 3 });
const server = createServer((request, response) => {
  void worker
    .serveCallback(request.url ?? '')
    .then(({ status, body }) => response.writeHead(status).end(body));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const client = createClient({ endpoints: cluster.nodes.map(({ url }) => url) });
const callback = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
const worker = client.worker({ callback, workflows: [sleeper] });

function usage(): { readonly cpuMs: number; readonly residentMiB: number }[] {
  return cluster.nodes.map(({ child }) => {
    const fields =
      readFileSync(`/proc/${child?.pid}/stat`, 'utf8').split(') ')[1]?.split(' ').map(Number) ?? [];
    const [user = 0, system = 0, pages = 0] = [fields[11], fields[12], fields[21]];
    return { cpuMs: (user + system) * TICK_MS, residentMiB: Math.round(pages / 256) };
  });
}

/** With a scrape of each node's metrics, which counts the unfinished transactions. */
async function idle(what: string): Promise<void> {
  const scrape = (): Promise<string[]> =>
    Promise.all(cluster.nodes.map(async ({ url }) => (await fetch(`${url}/metrics`)).text()));
  for (let first = 0; first < 3; first += 1) await scrape();
  const before = usage();
  for (let atMs = 0; atMs < IDLE_MS; atMs += SCRAPE_MS)
    await Promise.all([scrape(), pause(SCRAPE_MS)]);
  const after = usage();
  const shares = after.map(({ cpuMs }, at) =>
    ((100 * (cpuMs - (before[at]?.cpuMs ?? 0))) / IDLE_MS).toFixed(1),
  );
  console.log(
    `${what}: ${shares.join(', ')} % of a core; ${after.map((one) => one.residentMiB).join(', ')} MiB`,
  );
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  await idle('empty');
  const firstDueMs = Date.now() + 1_000 * Number(values['asleep-seconds']);
  let started = 0;
  const start = async (): Promise<void> => {
    for (let at = started++; at < COUNT; at = started++) {
      const dueMs = firstDueMs + Math.round((1_000 * at) / Number(values['per-second']));
      await worker.start(
        sleeper,
        { sleepMs: Math.max(1, dueMs - Date.now()), dueMs },
        { gid: newGid() },
      );
    }
  };
  await Promise.all(Array.from({ length: 64 }, start));
  await pause(SETTLE_MS);
  await idle(`${COUNT} asleep`);
  if (Date.now() > firstDueMs) throw new Error('they were due too early: raise --asleep-seconds');
  // The new leader takes over while the first are due.
  await pause(firstDueMs - Date.now());
  cluster.signal((await cluster.leader()).id, 'SIGKILL');
  await until('all are awake', 3_600_000, async () => latenessMs.length >= COUNT || undefined);
  latenessMs.sort((a, b) => a - b);
  const at = (share: number): number => latenessMs[Math.ceil(share * (latenessMs.length - 1))] ?? 0;
  console.log(
    `late after a failover, in ms: least ${at(0)}, p50 ${at(0.5)}, p99 ${at(0.99)}, most ${at(1)}; ${latenessMs.length} wake-ups`,
  );
} finally {
  await worker.close();
  server.close().closeAllConnections();
  await cluster.destroy();
}
