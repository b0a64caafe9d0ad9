// Under load, a cluster of an earlier release is upgraded, rolled back, upgraded again and finalized, while that release's
// SDK runs workflows, and if it can, key queues and a schedule. Then a worker with today's SDK takes over.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import * as currentSdk from '../../../../src/client/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { releaseBelow } from '../../../support/releases.ts';
import { PAGES_UNDER_LOAD, runPage } from '../lib/operations-page.ts';
import { startLoad } from '../lib/running-load.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';

type Sdk = typeof currentSdk;

const RELEASE = process.env['ASSENT_UPGRADE_FROM'] ?? '0.20.4';
const HAS_SCHEDULES = RELEASE !== '0.20.4';
/** That release runs with the recommended API, and its orders pay in a pivot. */
const HAS_PIVOTS = RELEASE === '1.0.0-rc.3' || RELEASE === '1.0.0-rc.4';
/** Its option `onTimeout` covers only the timeout. */
const HAS_ON_TIMEOUT = RELEASE === '1.0.0-rc.4';
/** How many calls of a payout's booking fail. */
const OUTAGE_CALLS = 4;
const ORDER_INTERVAL_MS = 250;

function appOf(sdk: Sdk, endpoints: readonly string[], origin: string) {
  const step = (name: string, order: string) => ({
    url: `${origin}/bank/${order}/${name}`,
    compensate: { url: `${origin}/bank/${order}/undo-${name}` },
  });
  const common = { input: sdk.typed<string>(), retryInterval: '1s' } as const;
  const define = (HAS_PIVOTS ? sdk.createWorkflow : sdk.defineWorkflow) as Sdk['defineWorkflow'];
  const ship = define({
    name: 'ship',
    ...common,
    async run(flow, gid) {
      await flow.call('ship', step('ship', gid));
    },
  });
  const order = define({
    name: 'order',
    ...common,
    timeout: '1h',
    signals: { approval: sdk.typed<boolean>() },
    async run(flow, gid) {
      const charge = step('charge', gid);
      await flow.call(
        'charge',
        HAS_PIVOTS ? { url: charge.url, pivot: true, barrier: true } : charge,
      );
      await flow.sleep('review', '1s');
      await flow.waitFor('approval');
      await flow.executeChild('shipment', ship, gid);
    },
  });
  const tick = define({
    name: 'tick',
    ...common,
    async run(flow) {
      await flow.call('tick', {
        url: `${origin}/tick/${flow.scheduledTime?.getTime()}`,
        ...(HAS_PIVOTS && { readOnly: true }),
      });
    },
  });
  const payout = define({
    name: 'payout',
    ...common,
    timeout: '1h',
    ...(HAS_ON_TIMEOUT && { onTimeout: 'tryCancel' }),
    signals: { settled: sdk.typed<boolean>() },
    async run(flow) {
      await flow.call('pay', { url: `${origin}/payout/pay`, pivot: true, barrier: true });
      await flow.waitFor('settled');
      const retry = { maxAttempts: 2, initialInterval: 100 };
      await flow.call('book', { url: `${origin}/payout/book`, compensate: false, retry } as never);
    },
  });
  const client = HAS_PIVOTS ? sdk.createClient({ endpoints }) : new sdk.DtmClient({ endpoints });
  const worker = client.worker({
    callback: `${origin}/callback`,
    workflows: [order, ship, tick, payout],
  });
  onTestFinished(() => client.close());
  const schedule = () =>
    worker.schedule(tick, '', {
      id: 'ticks',
      every: '5s',
      overlap: 'buffer_all',
      catchupWindow: '1h',
    });
  return { order, payout, client, worker, schedule };
}

it(`no transaction or workflow of ${RELEASE} fails`, { timeout: 3 * HANGS_AFTER_MS }, async () => {
  const cluster = await ScriptCluster.create({ ASSENT_RAFT__ELECTION_TIMEOUT_MS: '3000' });
  onTestFinished(() => cluster.destroy(), HANGS_AFTER_MS);
  await cluster.run(`cluster/build.sh ${RELEASE} && ASSENT_BUILD=${RELEASE} cluster/up.sh`);
  const oldSdk = (await import(join(ROOT, '.releases', RELEASE, 'dist/client/index.js'))) as Sdk;

  // A barrier would take a repeat with the same gid and branch id for a duplicate.
  const effects = new Map<string, string>();
  const ticks = new Map<string, string>();
  const bookings: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://app');
    if (pathname === '/callback') {
      void app.worker
        .serveCallback(url)
        .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
      return;
    }
    if (pathname.startsWith('/payout/')) {
      const gid = searchParams.get('gid') ?? '';
      const isDown =
        pathname.endsWith('/book') && bookings.filter((one) => one === gid).length < OUTAGE_CALLS;
      if (pathname.endsWith('/book')) bookings.push(gid);
      response.writeHead(isDown ? 503 : 200).end('{}');
      return;
    }
    (pathname.startsWith('/tick/') ? ticks : effects).set(
      ['gid', 'branch_id', 'op'].map((name) => searchParams.get(name)).join(),
      pathname,
    );
    response.end('{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const endpoints = [0, 10, 20].map((offset) => `http://127.0.0.1:${cluster.basePort + offset}`);
  let app = appOf(oldSdk, endpoints, origin);
  if (HAS_SCHEDULES) await app.schedule();
  // Today's SDK starts such a workflow on the old cluster too, which ignores the new flag.
  const today = appOf(currentSdk, endpoints, origin);
  const startToday = (gid: string) =>
    today.client.startWorkflow(today.payout, '', { gid, callback: `${origin}/callback` });
  if (HAS_ON_TIMEOUT) {
    await app.worker.start(app.payout, '', { gid: 'payout-old' });
    await startToday('payout-before');
    await today.worker.schedule(today.payout, '', { id: 'payouts', every: '365d', paused: true });
  }

  const approve = async (gid: string): Promise<void> => {
    const handle = app.worker.handle(app.order, gid);
    await handle.signal('approval', true);
    await handle.result();
  };
  const [gids, waiting, requests]: [string[], string[], Promise<unknown>[]] = [[], [], []];
  const errors: unknown[] = [];
  const upgraded = new AbortController();
  onTestFinished(() => upgraded.abort());
  const ordering = (async () => {
    while (!upgraded.signal.aborted) {
      const gid = `order-${gids.length}`;
      const waits = gids.push(gid) % 4 === 1;
      // The waiting orders form queues that last through the whole upgrade.
      const key = HAS_SCHEDULES && waits && { concurrencyKey: `account-${gids.length % 25}` };
      const started = app.worker.start(app.order, gid, { gid, ...key });
      if (waits) waiting.push(gid);
      const request = waits ? started : started.then(() => approve(gid));
      requests.push(request.catch((error: unknown) => errors.push(error)));
      await sleep(ORDER_INTERVAL_MS);
    }
  })();
  const load = await startLoad(cluster);
  onTestFinished(() => load.end().then(() => undefined), HANGS_AFTER_MS);
  await requests[0];

  const inGuide = releaseBelow(CLUSTER_VERSION_MAX);
  await runPage(cluster, PAGES_UNDER_LOAD[0], (text) => text.replaceAll(inGuide, RELEASE));

  upgraded.abort();
  await ordering;
  await Promise.all(requests);
  const { code, output } = await load.end();
  expect(output).toMatch(/in all: \d{3,} completed, 0 failed/);
  expect([code, errors]).toEqual([0, []]);

  if (HAS_ON_TIMEOUT) {
    // The old worker runs all three. Only a workflow with the flag goes on beyond its attempts.
    await startToday('payout-after');
    const ends = ['payout-old', 'payout-before', 'payout-after'].map(async (gid) => {
      const handle = today.client.workflow(today.payout, gid);
      await handle.signal('settled', true);
      const end = await handle.result().then(
        () => 'booked',
        () => 'failed',
      );
      return [end, bookings.filter((one) => one === gid).length];
    });
    expect(await Promise.all(ends)).toEqual([
      ['failed', 2],
      ['failed', 2],
      ['booked', OUTAGE_CALLS + 1],
    ]);
    const list = await (await fetch(`${endpoints[0]}/v1/problems`)).text();
    expect(list.match(/(?<="subject":")payout-\w+/g)?.sort()).toEqual([
      'payout-before',
      'payout-old',
    ]);
  }

  await app.worker.close();
  app = appOf(currentSdk, endpoints, origin);
  await Promise.all(waiting.map(approve));
  expect(waiting).toContain('order-0');
  if (HAS_SCHEDULES) {
    await app.schedule();
    await expect
      .poll(() => ticks.size, { timeout: HANGS_AFTER_MS })
      .toBeGreaterThan(ticks.size + 1);
    const times = [...ticks.values()].map((path) => Number(path.split('/')[2]));
    expect(times[0]).toBeGreaterThan(0);
    expect(times).toEqual(times.map((_, at) => times[0]! + 5_000 * at));
  }
  const expected = gids.flatMap((gid) => [`/bank/${gid}/charge`, `/bank/${gid}/ship`]);
  expect([...effects.values()].sort()).toEqual(expected.sort());
  process.stdout.write(
    `${gids.length} workflows, ${ticks.size} scheduled runs; ${/in all: .*/.exec(output)?.[0] ?? ''}\n`,
  );
});
