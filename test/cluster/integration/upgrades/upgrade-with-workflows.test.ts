// Workflows that an earlier release has begun, with its own SDK, end rightly under the ported program.
// The previous release is upgraded node by node under load. An older one is stopped as a whole.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import * as currentSdk from '../../../../src/client/index.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { previousRelease } from '../../../support/releases.ts';
import { PAGES_UNDER_LOAD, runPage } from '../lib/operations-page.ts';
import { startLoad } from '../lib/running-load.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';

interface Sdk extends Pick<typeof currentSdk, 'createClient' | 'createWorkflow' | 'typed'> {
  /** It has the forms of before 1.0.0-rc.6, in which a step declares no effect. */
  readonly hasOldForms?: true;
}

const ORDER_INTERVAL_MS = 250;
const LONG = { timeout: 3 * HANGS_AFTER_MS };
const NOT_FINALIZED = [503, 'NOT_FINALIZED'];

/** The release's SDK. If it has forms that today's SDK lacks, the program uses those, without `defaults`. */
async function sdkOf(release: string): Promise<Sdk> {
  const old = (await import(join(ROOT, '.releases', release, 'dist/client/index.js'))) as Sdk & {
    readonly DtmClient?: new (options: object) => currentSdk.AssentClient;
    readonly defineWorkflow: Sdk['createWorkflow'];
  };
  const { DtmClient } = old;
  if (DtmClient === undefined) return old;
  const createClient = (options: object) => new DtmClient(options);
  return { createClient, createWorkflow: old.defineWorkflow, typed: old.typed, hasOldForms: true };
}

function appOf(sdk: Sdk, endpoints: readonly string[], origin: string) {
  const step = (name: string, order: string) => ({
    url: `${origin}/bank/${order}/${name}`,
    compensate: { url: `${origin}/bank/${order}/undo-${name}` },
  });
  const common = { input: sdk.typed<string>(), retryInterval: '1s' } as const;
  const ship = sdk.createWorkflow({
    name: 'ship',
    ...common,
    async run(flow, gid) {
      await flow.call('ship', step('ship', gid));
    },
  });
  const order = sdk.createWorkflow({
    name: 'order',
    ...common,
    timeout: '1h',
    signals: { approval: sdk.typed<boolean>() },
    async run(flow, gid) {
      await flow.call('charge', step('charge', gid));
      await flow.sleep('review', '1s');
      await flow.waitFor('approval');
      await flow.executeChild('shipment', ship, gid);
    },
  });
  // The port gives each step its effect.
  const effect = (sdk.hasOldForms ? {} : { readOnly: true }) as { readOnly: true };
  const tick = sdk.createWorkflow({
    name: 'tick',
    ...common,
    async run(flow) {
      await flow.call('tick', {
        url: `${origin}/tick/${flow.scheduledTime?.getTime()}`,
        ...effect,
      });
    },
  });
  const client = sdk.createClient({ endpoints });
  const worker = client.worker({ callback: `${origin}/callback`, workflows: [order, ship, tick] });
  onTestFinished(() => client.close());
  const every = { every: '5s', overlap: 'buffer_all', catchupWindow: '1h' } as const;
  return { order, worker, schedule: () => worker.schedule(tick, '', { id: 'ticks', ...every }) };
}

/** A cluster of the release, a bank, and the release's program. */
async function startOn(release: string) {
  const cluster = await ScriptCluster.create({ ASSENT_RAFT__ELECTION_TIMEOUT_MS: '3000' });
  onTestFinished(() => cluster.destroy(), HANGS_AFTER_MS);
  await cluster.run(`cluster/build.sh ${release} && ASSENT_BUILD=${release} cluster/up.sh`);

  // A barrier would take a repeat with the same gid and branch id for a duplicate.
  const effects = new Map<string, string>();
  const ticks = new Map<string, string>();
  const server = createServer(({ url = '' }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://app');
    if (pathname === '/callback') {
      void app.worker
        .serveCallback(url)
        .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
      return;
    }
    (pathname.startsWith('/tick/') ? ticks : effects).set(
      ['gid', 'branch_id', 'op'].map((name) => searchParams.get(name)).join(),
      pathname,
    );
    response.setHeader('Assent-Barrier', '01').end('{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const endpoints = [0, 10, 20].map((offset) => `http://127.0.0.1:${cluster.basePort + offset}`);
  let app = appOf(await sdkOf(release), endpoints, origin);
  const handleOf = (gid: string) => app.worker.handle(app.order, gid);

  return {
    cluster,
    endpoints,
    ticks,
    handleOf,
    schedule: () => app.schedule(),
    start: (gid: string, more = {}) => app.worker.start(app.order, gid, { gid, ...more }),
    approve: async (gid: string): Promise<void> => {
      await handleOf(gid).signal('approval', true);
      await handleOf(gid).result();
    },
    port: async (): Promise<void> => {
      await app.worker.close();
      app = appOf(currentSdk, endpoints, origin);
    },
    effects: () => [...effects.values()].sort(),
  };
}

const effectsOf = (gids: readonly string[], names = ['charge', 'ship']) =>
  gids.flatMap((gid) => names.map((name) => `/bank/${gid}/${name}`));

/** The status and the error code of an empty saga's submit. */
async function submitTo(endpoint: string, gid: string): Promise<readonly unknown[]> {
  const body = JSON.stringify({ gid, trans_type: 'saga', steps: [{ action: '' }], payloads: [''] });
  const response = await fetch(`${endpoint}/api/dtmsvr/submit`, { method: 'POST', body });
  await response.arrayBuffer();
  return [response.status, response.headers.get('assent-code')];
}

it('no transaction or workflow fails in a rolling upgrade under load', LONG, async () => {
  const shop = await startOn(previousRelease());
  await shop.schedule();
  const [gids, waiting, requests]: [string[], string[], Promise<unknown>[]] = [[], [], []];
  const errors: unknown[] = [];
  const upgraded = new AbortController();
  onTestFinished(() => upgraded.abort());
  const ordering = (async () => {
    while (!upgraded.signal.aborted) {
      const gid = `order-${gids.length}`;
      const waits = gids.push(gid) % 4 === 1;
      // The waiting orders form queues that last through the whole upgrade.
      const key = waits && { concurrencyKey: `account-${gids.length % 25}` };
      const started = shop.start(gid, { ...key });
      if (waits) waiting.push(gid);
      const request = waits ? started : started.then(() => shop.approve(gid));
      requests.push(request.catch((error: unknown) => errors.push(error)));
      await sleep(ORDER_INTERVAL_MS);
    }
  })();
  const load = await startLoad(shop.cluster);
  onTestFinished(() => load.end().then(() => undefined), HANGS_AFTER_MS);
  await requests[0];

  await runPage(shop.cluster, PAGES_UNDER_LOAD[0]);

  upgraded.abort();
  await ordering;
  await Promise.all(requests);
  const { code, output } = await load.end();
  expect(output).toMatch(/in all: \d{3,} completed, 0 failed/);
  expect([code, errors]).toEqual([0, []]);

  await shop.port();
  await Promise.all(waiting.map(shop.approve));
  expect(waiting).toContain('order-0');
  await shop.schedule();
  const { ticks } = shop;
  await expect.poll(() => ticks.size, { timeout: HANGS_AFTER_MS }).toBeGreaterThan(ticks.size + 1);
  const times = [...ticks.values()].map((path) => Number(path.split('/')[2]));
  expect(times[0]).toBeGreaterThan(0);
  expect(times).toEqual(times.map((_, at) => times[0]! + 5_000 * at));
  expect(shop.effects()).toEqual(effectsOf(gids).sort());
  process.stdout.write(
    `${gids.length} workflows, ${ticks.size} scheduled runs; ${/in all: .*/.exec(output)?.[0] ?? ''}\n`,
  );
});

it.each(['0.20.4', '1.0.0-rc.4', '1.0.0-rc.5'])(
  'the workflows of %s end rightly after all nodes have stopped, also after a way back',
  LONG,
  async (release) => {
    const shop = await startOn(release);
    const restartOn = async (build: string): Promise<void> => {
      await shop.cluster.run('cluster/down.sh');
      for (const id of [1, 2, 3])
        writeFileSync(join(shop.cluster.data, `node-${id}/build`), `${build}\n`);
      await shop.cluster.run('cluster/up.sh');
    };
    for (const gid of ['early', 'approved', 'cancelled']) {
      await shop.start(gid);
      await expect
        .poll(() => shop.handleOf(gid).status())
        .toMatchObject({ waitingFor: 'the signal approval' });
    }

    await restartOn('checkout');
    expect(await submitTo(shop.endpoints[0]!, 'new')).toEqual(NOT_FINALIZED);
    await restartOn(release);
    await shop.approve('early');

    await restartOn('checkout');
    await shop.cluster.run('assent upgrade finalize --yes');
    await shop.port();
    await shop.approve('approved');
    await shop.handleOf('cancelled').cancel('not needed');
    await expect(shop.handleOf('cancelled').result()).rejects.toMatchObject({ outcome: 'none' });
    expect(shop.effects()).toEqual(
      [
        ...effectsOf(['early', 'approved']),
        ...effectsOf(['cancelled'], ['charge', 'undo-charge']),
      ].sort(),
    );
  },
);

it(
  'a new node serves nothing beside 1.0.0-rc.5, or beside an unfinalized 1.0.0-rc.6',
  LONG,
  async () => {
    const shop = await startOn('1.0.0-rc.5');
    const { cluster } = shop;
    const [oldNode, , newNode] = shop.endpoints as [string, string, string];
    const stopNode3For = (build: string): string =>
      `cluster/stop.sh 3; echo ${build} > "$ASSENT_CLUSTER_DATA/node-3/build"`;
    await shop.start('waiting');

    await cluster.run(stopNode3For('checkout'));
    await cluster.attempt('READY_SECONDS=1 cluster/start.sh 3');
    await expect
      .poll(() => cluster.run('cat "$ASSENT_CLUSTER_DATA"/node-3/*.log'), {
        timeout: HANGS_AFTER_MS,
      })
      .toContain('too old for a rolling upgrade');
    await cluster.run(`${stopNode3For('1.0.0-rc.5')}; cluster/start.sh 3`);

    await cluster.run('cluster/upgrade.sh 1.0.0-rc.6');
    await cluster.run(`${stopNode3For('checkout')}; cluster/start.sh 3
    assent member wait --healthy
    assent raft transfer-leader --to 1`);
    // The leader would execute a request that the new node forwarded.
    expect(await submitTo(newNode, 'rejected')).toEqual(NOT_FINALIZED);
    expect(await submitTo(oldNode, 'served')).toEqual([200, null]);
    expect(await (await fetch(`${oldNode}/api/dtmsvr/query?gid=rejected`)).json()).toMatchObject({
      transaction: null,
    });

    await cluster.run(`cluster/upgrade.sh && assent upgrade finalize --yes`);
    expect(await submitTo(newNode, 'rejected')).toEqual([200, null]);
    await shop.port();
    await shop.approve('waiting');
    expect(shop.effects()).toEqual(effectsOf(['waiting']));
  },
);
