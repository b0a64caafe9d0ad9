// An operator's limits for the steps of typed workflows, with workers in processes of their own and a
// service that measures its load. test/unit/client/typed-workflows/limits.long.test.ts has the other cases.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request as httpRequest, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { createClient, newGid } from '../../../../src/client/index.ts';
import { assent } from '../../../support/command.ts';
import { until } from '../../../support/local-cluster.ts';
import { threeNodes } from '../lib/fixture.ts';
import { payout } from '../lib/payout-workflow.ts';

const on = threeNodes();
const WORK_MS = 40;
const load = { now: 0, peak: 0, startsMs: [] as number[], paid: new Set<string>(), callbacks: 0 };
const workers = new Map<ChildProcess, number>();
const origins = { service: '', balancer: '' };

const service = createServer((request, response) => {
  load.now += 1;
  load.peak = Math.max(load.peak, load.now);
  load.startsMs.push(performance.now());
  // The rest of the query does not identify a call, because a retry gains hints for barriers.
  const { pathname, searchParams } = new URL(request.url ?? '', origins.service);
  load.paid.add(
    [pathname, ...['gid', 'branch_id', 'op'].map((key) => searchParams.get(key))].join(),
  );
  setTimeout(() => {
    load.now -= 1;
    response.writeHead(200, { 'assent-barrier': 'none' }).end('{}');
  }, WORK_MS);
});

const balancer = createServer((request, response) => {
  load.callbacks += 1;
  const port = [...workers.values()][load.callbacks % workers.size];
  const forwarded = httpRequest({ host: '127.0.0.1', port, path: request.url, method: 'POST' });
  forwarded.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502)));
  forwarded.on('error', () => response.destroy());
  forwarded.end();
});

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const endpoints = (): string[] => on.cluster.nodes.map(({ url }) => url);
const cli = async (line: string): Promise<string> =>
  (await assent(line, { ASSENT_ENDPOINTS: endpoints().join() })).stdout;

async function startWorker(): Promise<void> {
  const program = new URL('../lib/payout-program.ts', import.meta.url);
  const child = fork(program, [endpoints().join(), origins.balancer], {
    execArgv: ['--import', 'tsx'],
  });
  const [port] = (await once(child, 'message')) as [number];
  workers.set(child, port);
}

function kill(child: ChildProcess): void {
  workers.delete(child);
  child.kill('SIGKILL');
}

/** Each makes a call, and runs code that names the service. Resolves with the wait for their ends. */
async function startPayouts(count: number): Promise<() => Promise<void>> {
  Object.assign(load, { peak: 0, startsMs: [], paid: new Set(), callbacks: 0 });
  const client = createClient({ endpoints: endpoints() });
  const handles = await Promise.all(
    Array.from({ length: count }, () =>
      client.startWorkflow(payout, origins.service, { callback: origins.balancer, gid: newGid() }),
    ),
  );
  return async () => {
    for (const handle of handles) await handle.result();
    client.close();
    expect(load.paid.size).toBe(2 * count);
  };
}

beforeAll(async () => {
  origins.service = await listen(service);
  origins.balancer = await listen(balancer);
  await Promise.all([startWorker(), startWorker(), startWorker()]);
}, 60_000);
afterEach(async () => {
  for (const { id, child } of on.cluster.nodes) if (child === undefined) await on.cluster.start(id);
}, 60_000);
afterAll(() => {
  for (const child of workers.keys()) kill(child);
  for (const server of [service, balancer]) server.close().closeAllConnections();
});

it('keeps a rate over all workers', async () => {
  await cli(`target limit ${origins.service} --rate 20 --force`);
  const begunMs = performance.now();
  await (await startPayouts(60))();
  // A slow worker can bunch calls, but none comes before its permit.
  for (const [count, atMs] of load.startsMs.entries())
    expect(count).toBeLessThanOrEqual(2 + (20 * (atMs - begunMs)) / 1_000);
});

it('keeps a concurrency over all workers, through the deaths of one and of the leader', async () => {
  await cli(`target limit ${origins.service} --rate none --concurrency 4 --force`);
  const ended = await startPayouts(200);
  const reached = (count: number) =>
    until(`${count} calls`, 90_000, () => Promise.resolve(load.paid.size >= count || undefined));
  await reached(50);
  expect(await cli(`target show ${origins.service}`)).toMatch(
    /steps +\d in flight, \d+ workflows queued/,
  );
  for (const child of [...workers.keys()].slice(0, 1)) kill(child);
  await reached(150);
  on.cluster.signal((await on.cluster.leader()).id, 'SIGKILL');
  await ended();
  expect(load.peak).toBe(4);
  // One to start it, and at most one for each step, apart from what the deaths repeat.
  expect(load.callbacks).toBeLessThan(1.2 * 3 * 200);
}, 180_000);
