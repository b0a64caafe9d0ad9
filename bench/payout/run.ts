// A payout to 100,000 sellers on three nodes, while leaders and the worker are killed. A second one is
// cancelled in the middle. It fails unless each seller is paid once, or reversed once. Linux only.
//
//   npm run bench -- payout --sellers 100000 --concurrency 100 --kills 6 --provider-ms 20

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient } from '../../src/client/index.ts';
import { insist } from '../../test/cluster/chaos/lib/insist.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { LocalCluster, until } from '../../test/support/local-cluster.ts';
import { conditions, conditionsLine } from '../lib/conditions.ts';
import { payout } from './workflows.ts';

const { values } = parseArgs({
  options: {
    sellers: { type: 'string', default: '100000' },
    concurrency: { type: 'string', default: '100' },
    /** In each payout, of the leader and the worker in turn. */
    kills: { type: 'string', default: '6' },
    'provider-ms': { type: 'string', default: '20' },
  },
});
const SELLERS = Number(values.sellers);
const KILLS = Number(values.kills);
const WITHIN_MS = 3_600_000;

class Ledger {
  readonly keys = new Set<string>();
  readonly paid = new Uint8Array(SELLERS);
  readonly reversed = new Uint8Array(SELLERS);
  effects = 0;
  repeats = 0;

  serve(path: string, key: string, seller: number): void {
    if (this.keys.size === this.keys.add(key).size) {
      this.repeats += 1;
      return;
    }
    const counts = path === '/transfers' ? this.paid : this.reversed;
    counts[seller] = (counts[seller] ?? 0) + 1;
    this.effects += 1;
  }
}

let ledger = new Ledger();
const provider = createServer((request, response) => {
  const { url = '', headers } = request;
  void json(request)
    .then((body) =>
      ledger.serve(url, String(headers['idempotency-key']), (body as { seller: number }).seller),
    )
    .then(() => pause(Number(values['provider-ms'])))
    .then(
      () => response.end('{"state":"done"}'),
      () => response.destroy(),
    );
});
await once(provider.listen(0, '127.0.0.1'), 'listening');
const api = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
const cluster = await LocalCluster.create({ nodes: 3 });
const endpoints = cluster.nodes.map(({ url }) => url);
const client = createClient({ endpoints });
const [port] = await freePorts(1);
const startWorker = (): ChildProcess =>
  fork(join(import.meta.dirname, 'worker.ts'), [String(port), ...endpoints]);
let worker = startWorker();
const peakMiB = { node: 0, worker: 0 };

function noteMemory(): void {
  const peakOf = (child: ChildProcess | undefined): number =>
    Math.round(
      Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child?.pid}/status`, 'utf8'))?.[1]) / 1024,
    );
  peakMiB.node = Math.max(peakMiB.node, ...cluster.nodes.map(({ child }) => peakOf(child)));
  peakMiB.worker = Math.max(peakMiB.worker, peakOf(worker));
}

async function kill(number: number): Promise<void> {
  noteMemory();
  if (number % 2 === 0) {
    worker.kill('SIGKILL');
    await once(worker, 'exit');
    worker = startWorker();
    return;
  }
  const { id } = await cluster.leader();
  cluster.signal(id, 'SIGKILL');
  await cluster.leader();
  await cluster.start(id);
}

/** Both have as many effects as there are sellers. */
async function run(gid: string, isCancelled: boolean): Promise<void> {
  ledger = new Ledger();
  const startedMs = performance.now();
  const seconds = (): string => ((performance.now() - startedMs) / 1_000).toFixed(0);
  const reach = (effects: number): Promise<true> =>
    until(`${effects} effects`, WITHIN_MS, async () => ledger.effects >= effects || undefined);
  const input = { api, sellers: SELLERS, concurrency: Number(values.concurrency) };
  const handle = await client.startWorkflow(payout, input, {
    gid,
    callback: `http://127.0.0.1:${port}/`,
  });
  const cancelled =
    isCancelled &&
    reach(SELLERS / 2)
      .then(() => insist(() => handle.cancel()))
      .then(seconds);
  for (let number = 1; number <= KILLS; number += 1) {
    await reach((number * SELLERS) / (KILLS + 1));
    console.error(`${gid}: ${ledger.effects} effects after ${seconds()} s`);
    await kill(number);
  }
  const lastEffect = reach(isCancelled ? 0 : SELLERS).then(seconds);
  const status = await until('its end', WITHIN_MS, async () => {
    const { status: now } = await handle.status();
    if (now === 'succeed' || now === 'failed') return now;
    await pause(500);
    return undefined;
  });
  noteMemory();
  const { paid, reversed, repeats } = ledger;
  const isRight = (count: number, seller: number): boolean =>
    isCancelled ? count <= 1 && reversed[seller] === count : count === 1 && reversed[seller] === 0;
  const wrong = paid.filter((count, seller) => !isRight(count, seller)).length;
  const sum = (counts: Uint8Array): number => counts.reduce((total, count) => total + count, 0);
  const middle = isCancelled
    ? `cancelled after ${await cancelled} s`
    : `all paid after ${await lastEffect} s`;
  console.log(
    `${gid}: ${middle}, ${status} after ${seconds()} s; ${sum(paid)} paid, ${sum(reversed)} reversed, ${repeats} repeats under the same key, ${wrong} wrong`,
  );
  if (wrong > 0 || status !== (isCancelled ? 'failed' : 'succeed')) process.exitCode = 1;
}

try {
  console.log(conditionsLine(conditions()));
  await cluster.startAll();
  await run('whole', false);
  await run('cancelled', true);
  console.log(
    `peak resident memory: ${peakMiB.node} MiB in a node, ${peakMiB.worker} MiB in the worker`,
  );
} finally {
  worker.kill('SIGKILL');
  provider.close().closeAllConnections();
  await cluster.destroy();
}
