// The time from starting a node's process until /readyz responds with 200, and the size of the package.
//
//   npm run bench -- start --reference ../old/dist/server/main.js        both builds, in turn
//
// Each start is a restart on existing data: of a single node, and of a follower in a cluster of three.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LocalCluster } from '../test/support/local-cluster.ts';
import { cpuMicros } from '../test/support/processes.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';

const { values } = parseArgs({
  options: { reference: { type: 'string' }, starts: { type: 'string', default: '11' } },
});

const POLL_MS = 5;
const START_MS_MAX = 60_000;

interface Start {
  readonly readyMs: number;
  readonly cpuMs: number;
  readonly residentMiB: number;
}

async function restart(cluster: LocalCluster): Promise<Start> {
  const leader = await cluster.leader();
  const node = cluster.nodes.find((other) => other !== leader) ?? leader;
  await cluster.stop(node.id);
  const beganMs = performance.now();
  const starting = cluster.start(node.id);
  while ((await fetch(`${node.url}/readyz`).catch(() => undefined))?.status !== 200) {
    if (performance.now() - beganMs > START_MS_MAX) throw new Error('the node is not ready');
    await pause(POLL_MS);
  }
  const readyMs = performance.now() - beganMs;
  const pid = node.child!.pid!;
  const cpuMs = cpuMicros(pid) / 1_000;
  const residentKiB = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1];
  await starting;
  return { readyMs, cpuMs, residentMiB: Number(residentKiB) / 1_024 };
}

function median(starts: readonly Start[], key: keyof Start): number {
  const sorted = starts.map((start) => start[key]).sort((left, right) => left - right);
  return Math.round(sorted[sorted.length >> 1]!);
}

async function measure(builds: ReadonlyMap<string, string>, nodes: number): Promise<void> {
  const runs: { name: string; cluster: LocalCluster; starts: Start[] }[] = [];
  try {
    for (const [name, main] of builds) {
      const cluster = await LocalCluster.create({ nodes, main });
      runs.push({ name, cluster, starts: [] });
      await cluster.startAll();
    }
    for (let round = 0; round < Number(values.starts); round += 1) {
      for (const { cluster, starts } of runs) starts.push(await restart(cluster));
    }
  } finally {
    await Promise.all(runs.map(({ cluster }) => cluster.destroy()));
  }
  for (const { name, starts } of runs) {
    const ratio = median(starts, 'readyMs') / median(runs.at(-1)!.starts, 'readyMs');
    console.log(
      `${nodes === 1 ? 'single node' : 'follower'}, ${name}: ready in ${median(starts, 'readyMs')} ms (× ${ratio.toFixed(2)}), ${median(starts, 'cpuMs')} ms of CPU, ${median(starts, 'residentMiB')} MiB`,
    );
  }
}

/** What `npm install` of the package puts on the disk: its own files, and its dependencies. */
function printSize(name: string, main: string): void {
  const cwd = join(main, '../../..');
  const output = (program: string, ...words: string[]): string =>
    execFileSync(program, words, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 });
  const [packed] = JSON.parse(output('npm', 'pack', '--dry-run', '--json', '--ignore-scripts')) as [
    { files: readonly { path: string; size: number }[] },
  ];
  const own = packed.files.reduce((sum, { size }) => sum + size, 0);
  const folders = output('npm', 'ls', '--omit=dev', '--all', '--parseable', '--workspaces=false')
    .split('\n')
    .filter((path) => path.includes('node_modules'));
  const others = Number(/(\d+)\ttotal/.exec(output('du', '-scb', ...folders))![1]);
  const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;
  console.log(
    `package, ${name}: ${megabytes(own)} in ${packed.files.length} files, and ${megabytes(others)} in ${folders.length} dependencies`,
  );
}

// With it, Node parses all root certificates before it runs any code.
delete process.env['NODE_EXTRA_CA_CERTS'];
const builds = new Map([['this build', join(import.meta.dirname, '../dist/server/main.js')]]);
if (values.reference !== undefined) builds.set('reference', resolve(values.reference));
console.log(conditionsLine(conditions()));
for (const nodes of [1, 3]) await measure(builds, nodes);
for (const [name, main] of builds) printSize(name, main);
