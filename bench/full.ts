// What changes when a cluster holds a million transactions: the same load on a full and on an empty cluster in turn, and how
// long a node takes to start and the others to replace their leader.
//
//   npm run bench -- full                                           (about eight minutes)
//   npm run bench -- full --finished 100000 --unfinished 10000 --rounds 5
//   npm run bench -- full --saga-bytes 32768 --unfinished 0 --nodes 1     (the stored sagas are large)
//
// Both clusters run on this machine at the same time. Progress goes to standard error, the table to standard output.

import { randomInt, randomUUID } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { LocalCluster, type LocalNode, until } from '../test/support/local-cluster.ts';
import {
  peakResidentMiB,
  pidOf,
  residentMiB,
  startListener,
  stopProcess,
} from '../test/support/processes.ts';
import { spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { HttpWire } from './lib/http-wire.ts';
import { runLoad } from './lib/load.ts';
import { longestStandstill } from './lib/standstill.ts';
import type { Body, Route } from './lib/wire.ts';

const { values } = parseArgs({
  options: {
    finished: { type: 'string', default: '1000000' },
    /** The payload of each finished saga. Zero: an empty object. */
    'saga-bytes': { type: 'string', default: '0' },
    unfinished: { type: 'string', default: '100000' },
    nodes: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '5' },
  },
});

const CLIENTS = 64;
const FILLING_CLIENTS = 256;
/** So many clients with large sagas can overload a node, which then asks them to retry. */
const FILLING_ATTEMPTS_MAX = 20;
const PROGRESS_MS = 10_000;
const FIRST_WARMUP_MS = 30_000;
const KILLS = 5;
const READY_MS_MAX = 120_000;

/** The lines of an order: JSON that compresses as such data does. */
function payloadOf(bytes: number): string {
  const lines: string[] = [];
  for (let length = 0; length < bytes; length += (lines.at(-1)?.length ?? 0) + 1) {
    const line = {
      sku: `sku-${randomInt(1e6)}`,
      quantity: randomInt(1, 10),
      cents: randomInt(1e5),
    };
    lines.push(JSON.stringify({ ...line, currency: 'EUR', warehouse: `depot-${randomInt(20)}` }));
  }
  return bytes === 0 ? '{}' : `{"lines":[${lines.join()}]}`;
}

/** One that is over at once. */
const FINISHED: Body = {
  trans_type: 'saga',
  steps: [{ action: '', compensate: '' }],
  payloads: [payloadOf(Number(values['saga-bytes']))],
  wait_result: true,
};
/** It waits for its client, and times out tomorrow. */
const UNFINISHED: Body = { trans_type: 'tcc', timeout_to_fail: 86_400 };

function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

async function fill(url: string, route: Route, body: Body, count: number): Promise<void> {
  const wire = new HttpWire(url, FILLING_CLIENTS);
  const send = wire.toServer(route, body);
  let sent = 0;
  const progress = setInterval(() => say(`${route}: ${sent} of ${count}`), PROGRESS_MS);
  const client = async (): Promise<void> => {
    while (sent < count) {
      sent += 1;
      const gid = randomUUID();
      for (let attempt = 1; !(await send(gid)); attempt += 1)
        if (attempt === FILLING_ATTEMPTS_MAX) throw new Error(`${route} was refused`);
    }
  };
  try {
    await Promise.all(Array.from({ length: FILLING_CLIENTS }, client));
  } finally {
    clearInterval(progress);
  }
  await wire.close();
}

/** Of the state alone: the log has a length that does not depend on how many transactions there are. */
function stateBytesOf({ directory }: LocalNode): number {
  const data = join(directory, 'data');
  return readdirSync(data, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && relative(data, entry.parentPath).startsWith('state'))
    .reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
}

/** How long a follower takes from its start until it is ready. */
async function restartMs(cluster: LocalCluster): Promise<number> {
  const leader = await cluster.leader();
  const follower = otherThan(cluster, leader);
  await cluster.stop(follower.id);
  const startedAt = performance.now();
  await cluster.start(follower.id);
  await until('the node is ready', READY_MS_MAX, async () =>
    (await fetch(`${follower.url}/readyz`)).status === 200 ? true : undefined,
  );
  return performance.now() - startedAt;
}

async function takeoverMs(cluster: LocalCluster): Promise<number> {
  await cluster.whole();
  const leader = await cluster.leader();
  const standstill = await longestStandstill(otherThan(cluster, leader).url, () =>
    cluster.signal(leader.id, 'SIGKILL'),
  );
  await cluster.start(leader.id);
  return standstill;
}

function otherThan(cluster: LocalCluster, node: LocalNode): LocalNode {
  const other = cluster.nodes.find((candidate) => candidate !== node);
  if (other === undefined) throw new Error('there is no other node');
  return other;
}

async function loadOf(cluster: LocalCluster, participantUrl: string, ms: number, warmupMs = 1_000) {
  const { url } = await cluster.leader();
  return runLoad({
    urls: [url],
    participantUrl,
    kind: 'two-branches-wait',
    pace: { kind: 'closed', clients: CLIENTS },
    warmupMs,
    measureMs: ms,
  });
}

interface Column {
  readonly perSecond: number[];
  readonly p99Ms: number[];
}

async function measure(
  clusters: readonly LocalCluster[],
  participantUrl: string,
): Promise<readonly Column[]> {
  for (const cluster of clusters) await loadOf(cluster, participantUrl, 0, FIRST_WARMUP_MS);
  const columns = clusters.map((): Column => ({ perSecond: [], p99Ms: [] }));
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    for (const [number, cluster] of clusters.entries()) {
      const measured = await loadOf(cluster, participantUrl, Number(values.seconds) * 1_000);
      columns[number]?.perSecond.push(measured.perSecond);
      columns[number]?.p99Ms.push(measured.p99Ms);
      say(`round ${round}, ${number === 0 ? 'empty' : 'full'}: ${measured.perSecond}/s`);
    }
  }
  return columns;
}

function row(name: string, cells: readonly number[], unit = ''): void {
  const texts = cells.map((cell) => `${Math.round(cell).toLocaleString('en')}${unit}`);
  console.log(`| ${[name, ...texts].join(' | ')} |`);
}

const [finished, unfinished] = [Number(values.finished), Number(values.unfinished)];
const nodes = Number(values.nodes);
const where = conditions();
const participants = await startListener(`${import.meta.dirname}/lib/participants.ts`, []);
const clusters = [
  await LocalCluster.create({ nodes }),
  await LocalCluster.create({ nodes }),
] as const;
const [, full] = clusters;
try {
  await Promise.all(clusters.map((cluster) => cluster.startAll()));
  const { url } = await full.leader();
  await fill(url, 'submit', FINISHED, finished);
  const bytesPerFinished = spreadOf(full.nodes.map(stateBytesOf)).median / finished;
  await fill(url, 'prepare', UNFINISHED, unfinished);
  const columns = await measure(clusters, `http://127.0.0.1:${participants.port}`);
  const mostOf = (mibOf: (pid: number) => number): number[] =>
    clusters.map((cluster) => Math.max(...cluster.nodes.map(({ child }) => mibOf(pidOf(child)))));
  const [memory, peak] = [mostOf(residentMiB), mostOf(peakResidentMiB)];
  const restarts: number[] = [];
  const takeovers: number[] = [];
  for (const cluster of nodes > 1 ? clusters : []) {
    restarts.push(await restartMs(cluster));
    const standstills: number[] = [];
    while (standstills.length < KILLS) standstills.push(await takeoverMs(cluster));
    takeovers.push(spreadOf(standstills).median);
  }
  const median = (of: (column: Column) => readonly number[]) =>
    columns.map((column) => spreadOf(of(column)).median);
  console.log(`${conditionsLine(where)}\n`);
  console.log(
    `| | empty | ${finished.toLocaleString('en')} finished, ${unfinished.toLocaleString('en')} unfinished |`,
  );
  console.log('|---|---|---|');
  row(
    'sagas per second',
    median(({ perSecond }) => perSecond),
  );
  row(
    '99 % done within',
    median(({ p99Ms }) => p99Ms),
    ' ms',
  );
  row('memory of the largest node', memory, ' MiB');
  row('the most that it was', peak, ' MiB');
  if (nodes > 1) {
    row('from the start of a node until it is ready', restarts, ' ms');
    row(`standstill when the leader is killed, median of ${KILLS}`, takeovers, ' ms');
  }
  const [emptyRates = [], fullRates = []] = columns.map(({ perSecond }) => perSecond);
  const ratio = spreadOf(fullRates.map((rate, round) => rate / (emptyRates[round] ?? rate))).median;
  console.log(`\nThe full cluster has ${ratio.toFixed(2)} of the rate of the empty one.`);
  console.log(
    `On the disk of each node, a finished saga takes ${Math.round(bytesPerFinished)} bytes.`,
  );
} finally {
  await Promise.all(clusters.map((cluster) => cluster.destroy()));
  await stopProcess(participants.child);
}
