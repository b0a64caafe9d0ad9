// What sleeping workflows hold in a Python worker: its threads, memory and objects as more of them
// sleep. Linux only.
//
//   npm run bench -- python-sleepers --workflows 1000,10000

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient, createWorkflow, typed } from '../src/client/index.ts';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import { pidOf, residentMiB } from '../test/support/processes.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { installPython, PYTHON, PYTHON_ENV, pythonVersion } from './workflows/python.ts';

const { values } = parseArgs({
  options: { workflows: { type: 'string', default: '1000,10000' } },
});
const COUNTS = values.workflows.split(',').map(Number);
if (!COUNTS.every((count, at) => Number.isInteger(count) && count > (COUNTS[at - 1] ?? 0))) {
  throw new Error('--workflows: give whole numbers above 0, in ascending order');
}
const CLIENTS = 64;
/** The worker ends a thread that has been idle for 5 s. */
const IDLE_MS = 10_000;
const INPUT = 'x'.repeat(1024);
const queue = 'shop';

interface Usage {
  readonly steps: number;
  readonly threads: number;
  readonly objects: number;
  readonly blocks: number;
}

const sleeper = createWorkflow({
  name: 'sleeper',
  input: typed<string>(),
  run: () => Promise.reject(new Error('the Python worker runs this workflow')),
});

installPython();
const cluster = await LocalCluster.create({ nodes: 1 });
const endpoints = cluster.nodes.map(({ url }) => url);
const client = createClient({ endpoints });

let started = 0;
async function sleepUpTo(count: number): Promise<void> {
  const start = async (): Promise<void> => {
    while (started < count) {
      const gid = `sleeper-${started++}`;
      const handle = await client.startWorkflow(sleeper, INPUT, { gid, queue });
      await until(`${gid} sleeps`, 60_000, async () =>
        (await handle.status()).pending?.find(({ kind }) => kind === 'sleep'),
      );
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, start));
}

async function measure(): Promise<void> {
  const program = join(import.meta.dirname, 'workflows/python/sleepers.py');
  const worker = spawn(PYTHON, [program, queue, ...endpoints], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, ...PYTHON_ENV },
  });
  const exited = once(worker, 'exit');
  const lines = createInterface(worker.stdout)[Symbol.asyncIterator]();
  try {
    console.log('| Asleep | Threads | Resident MiB | Objects | Allocated blocks |');
    console.log('|--:|--:|--:|--:|--:|');
    for (const count of [0, ...COUNTS]) {
      await sleepUpTo(count);
      await pause(IDLE_MS);
      worker.stdin.write('\n');
      const line = await lines.next();
      if (line.done === true) throw new Error('the worker has ended');
      const { steps, threads, objects, blocks } = JSON.parse(line.value) as Usage;
      if (steps !== count) throw new Error(`${count} workflows have run ${steps} steps`);
      const row = [count, threads, residentMiB(pidOf(worker)), objects, blocks];
      const cells = row.map((cell) => cell.toLocaleString('en', { maximumFractionDigits: 1 }));
      console.log(`| ${cells.join(' | ')} |`);
    }
  } finally {
    worker.kill('SIGKILL');
    await exited;
  }
}

try {
  await cluster.startAll();
  await measure();
  console.log(`\nConditions: ${conditionsLine(conditions())} · ${pythonVersion()}.`);
} finally {
  await cluster.destroy();
}
