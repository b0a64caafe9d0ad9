// A workflow in TypeScript calls Gin, Spring Boot and FastAPI under kills, repeats and late calls.

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient, WorkflowFailedError } from '../../../src/client/index.ts';
import { Prng } from '../../simulation/prng.ts';
import { until } from '../../support/local-cluster.ts';
import { type Balances, deploy } from './lib/deployment.ts';
import { tracesIn } from './lib/traces.ts';
import { type Order, order } from './workflow.ts';

const ROUNDS = Number(process.env['ASSENT_CROSS_LANGUAGE_ROUNDS'] ?? 2);
const PLENTY = 1_000_000_000;
const OPENING: Balances = {
  wallets: { ann: PLENTY, bob: PLENTY, noPoints: PLENTY, noFunds: 0, seller: 0 },
  stock: { book: PLENTY, lamp: PLENTY, soldOut: 0 },
  points: { ann: PLENTY, bob: PLENTY, noPoints: 0, noFunds: PLENTY },
};

interface Case extends Partial<Order> {
  readonly succeeds?: true;
  /** The order is cancelled while this call is in the network. It arrives after its compensation. */
  readonly held?: readonly ['go' | 'java' | 'python', string];
}

const WAVE: readonly Case[] = [
  ...Array.from({ length: 8 }, (): Case => ({ succeeds: true })),
  { buyer: 'noFunds' },
  { sku: 'soldOut' },
  { buyer: 'noPoints' },
  { isFraud: true },
  { isFraud: true },
  { held: ['go', '/debit'] },
  { held: ['java', '/reserve'] },
  { held: ['python', '/redeem'] },
];

/** The amounts differ, so that two errors do not cancel out. */
function randomOrder(random: Prng): Order {
  return {
    buyer: random.chance(0.5) ? 'ann' : 'bob',
    seller: 'seller',
    sku: random.chance(0.5) ? 'book' : 'lamp',
    quantity: 1 + random.int(100_000),
    points: 1 + random.int(100_000),
    cents: 1 + random.int(100_000),
    isFraud: false,
  };
}

function book({ wallets, stock, points }: Balances, placed: Order): void {
  wallets[placed.buyer]! -= placed.cents;
  wallets[placed.seller]! += placed.cents;
  stock[placed.sku]! -= placed.quantity;
  points[placed.buyer]! -= placed.points;
}

it('keeps every balance, with one trace for each order', async () => {
  const { folder, cluster, services, proxies, callback, balances } = await deploy(OPENING);
  const endpoints = cluster.nodes.map(({ url }) => url);
  const traces = { all: new Set<string>(), succeeded: new Set<string>() };
  const random = new Prng('orders');
  const expected = structuredClone(OPENING);
  let orders = 0;

  async function place({ succeeds, held, ...changes }: Case): Promise<void> {
    const [gid, input] = [`order-${++orders}`, { ...randomOrder(random), ...changes }];
    if (succeeds) book(expected, input);
    const traceId = String(orders).padStart(32, 'a');
    traces.all.add(`${gid} in trace ${traceId}`);
    if (succeeds) traces.succeeded.add(`${gid} in trace ${traceId}`);
    const headers = { traceparent: `00-${traceId}-${'b'.repeat(16)}-01` };
    const client = createClient({ endpoints, headers });
    onTestFinished(() => client.close());
    const isInNetwork = held && proxies[held[0]].hold(gid, held[1]);
    const handle = await client.startWorkflow(order, input, { gid, callback });
    await isInNetwork?.then(() => handle.cancel());
    if (succeeds) await handle.result();
    else await expect(handle.result(), gid).rejects.toThrow(WorkflowFailedError);
  }

  async function killLeader(): Promise<void> {
    const { id } = await cluster.leader();
    cluster.signal(id, 'SIGKILL');
    await cluster.leader();
    await cluster.start(id);
  }

  /** Each service is killed while it has calls. */
  const kills = [
    ...(['go', 'java', 'python'] as const).map((name) => ({
      proxy: proxies[name],
      kill: () => services[name].restart('SIGKILL'),
    })),
    { proxy: proxies.java, kill: () => services.worker.restart('SIGKILL') },
    { proxy: proxies.python, kill: killLeader },
  ];
  for (const { proxy, kill } of Array.from({ length: ROUNDS }, () => kills).flat()) {
    const calls = proxy.counts.calls + 6;
    const busy = until('calls', 120_000, async () => proxy.counts.calls >= calls || undefined);
    await Promise.all([...WAVE.map(place), busy.then(kill)]);
    expect(await balances()).toEqual(expected);
    for (const one of Object.values(proxies)) await one.deliverLateCalls();
    expect(await balances(), 'after the late calls').toEqual(expected);
  }

  const seen = [
    ...Object.entries(proxies).map(([name, proxy]) => [`calls to ${name}`, proxy.traces] as const),
    ...['java.log', 'python.log'].map((log) => [log, tracesIn(join(folder, log))] as const),
  ];
  for (const [where, found] of seen) {
    expect(
      [...found].filter((one) => !traces.all.has(one)),
      where,
    ).toEqual([]);
    expect(
      [...traces.succeeded].filter((one) => !found.has(one)),
      where,
    ).toEqual([]);
  }

  for (const [name, { counts, statuses }] of Object.entries(proxies)) {
    console.log(JSON.stringify({ name, orders, kills: ROUNDS * kills.length, counts, statuses }));
    expect(Math.min(...Object.values(counts)), `${name} has had every fault`).toBeGreaterThan(0);
    // Otherwise the signature check, and not the barrier, may have stopped the late calls.
    expect(Object.keys(statuses).filter((status) => /40[013]/.test(status))).toEqual([]);
  }
});
