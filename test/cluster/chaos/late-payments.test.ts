// Three real nodes follow payments that their provider decides late, through kills of the leader, cancellations and a
// restore. The books must equal the provider's, or the difference must be listed.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/index.ts';
import { Prng } from '../../simulation/prng.ts';
import { Audit, type Request } from '../../support/late-payments/audit.ts';
import { LateProvider } from '../../support/late-payments/provider.ts';
import { ordersOf, shippingStatusOf, shopAt } from '../../support/late-payments/shop.ts';
import { LocalCluster, until } from '../../support/local-cluster.ts';
import { restoreNode } from '../../support/node-process.ts';
import { insist } from './lib/insist.ts';

const GIDS = ordersOf(96);
const TIMEOUT_MS = 120_000;

function requestsTo(cluster: LocalCluster): Request {
  return async <Body>(path: string, input?: object) => {
    const { body } = await until(path, TIMEOUT_MS, async () => {
      const { url } = await cluster.leader();
      const response = await fetch(
        url + path,
        input && { method: 'POST', body: JSON.stringify(input) },
      );
      const json = (await response.json()) as Body;
      return response.status > 500 ? undefined : { body: response.ok ? json : undefined };
    });
    return body;
  };
}

async function failOver(cluster: LocalCluster): Promise<void> {
  const { id } = await cluster.leader();
  cluster.signal(id, 'SIGKILL');
  await cluster.leader();
  await cluster.start(id);
}

async function restore(cluster: LocalCluster, file: string): Promise<void> {
  for (const { id } of cluster.nodes) await cluster.wipe(id);
  for (const id of [2, 3]) cluster.forget(id);
  const node = cluster.node(1);
  delete node.settings['cluster.join'];
  await restoreNode(node, file);
  await cluster.startAll();
}

it("keeps the books equal to a late provider's, or lists the difference", async () => {
  const cluster = await LocalCluster.create({ nodes: 3 });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const [events, errors] = [[] as string[], [] as unknown[]];
  const provider = new LateProvider({
    random: new Prng(String(Date.now())),
    delayMsMax: 4_000,
    sleep: pause,
    spawn: (work) => void work().catch((error: unknown) => errors.push(error)),
    deliver: (webhook) => shop.forward(client, webhook),
    note: (event) => events.push(event),
  });
  async function respond(request: IncomingMessage, response: ServerResponse) {
    const url = new URL(request.url ?? '', origin);
    const shipping = shippingStatusOf(url);
    if (shipping !== undefined)
      return response.writeHead(shipping, { 'assent-barrier': 'none' }).end();
    if (url.pathname === '/assent') {
      const { status, body } = await worker.serveCallback(url.searchParams);
      return response.writeHead(status).end(body);
    }
    const key = request.method === 'GET' ? undefined : String(request.headers['idempotency-key']);
    const { status, body } = provider.serve(url.pathname, key, await text(request));
    return response.writeHead(status).end(JSON.stringify(body));
  }
  // A sender may be killed in the middle of its request.
  const server = createServer(
    (request, response) => void respond(request, response).catch(() => response.destroy()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const shop = shopAt(origin);
  const client = createClient({ endpoints: cluster.nodes.map(({ url }) => url) });
  const worker = client.worker({
    callback: `${origin}/assent`,
    workflows: [shop.workflow],
    verifyCallback: false,
    onError: () => undefined,
  });
  onTestFinished(() => worker.halt());
  const request = requestsTo(cluster);
  const audit = new Audit(request, provider, GIDS);
  const begin = (gid: string) =>
    insist(() =>
      gid.includes('saga')
        ? shop.submitSaga(client, gid)
        : worker.start(shop.workflow, undefined, { gid }),
    );
  const cancel = (gid: string) =>
    gid.includes('saga')
      ? request(`/v1/transactions/${gid}/abort`, { reason: 'cancelled' })
      : insist(() => client.workflow(shop.workflow, gid).cancel());
  async function startAndCancel(gids: readonly string[]) {
    await Promise.all(gids.map(begin));
    await Promise.all(gids.filter((_, at) => at % 5 === 0).map(cancel));
  }

  for (const first of [0, 32])
    await Promise.all([startAndCancel(GIDS.slice(first, first + 32)), failOver(cluster)]);
  await startAndCancel(GIDS.slice(64));
  const file = join(cluster.directory, 'pending.backup');
  const backup = await fetch(`${(await cluster.leader()).url}/v1/backup`);
  writeFileSync(file, Buffer.from(await backup.arrayBuffer()));
  const decidedCount = events.length;
  await until(
    'the old cluster goes on',
    TIMEOUT_MS,
    async () => events.length > decidedCount + 10 || provider.isIdle || undefined,
  );
  await restore(cluster, file);
  await audit.reconcileRestore();

  const listed = new Set<string>();
  for (let isDone = false; !isDone; ) {
    const orders = await until('each order has ended or is listed', TIMEOUT_MS, async () => {
      await audit.settleUnknownCalls();
      return audit.settled();
    }).catch(async () => expect.fail(await audit.describeUnsettled()));
    expect(audit.wrongOf(orders)).toEqual([]);
    for (const kind of orders.flatMap(({ problems }) => problems)) listed.add(kind);
    for (const { gid, status, problems } of orders) {
      if (status !== 'succeed' || !problems.includes('payment_reversed')) continue;
      const shown = await requestsTo(cluster)(`/v1/transactions/${gid}`);
      expect(JSON.stringify(shown)).toContain('the provider has reported another result');
    }
    isDone = await audit.repeatRefunds(orders);
  }
  expect(errors).toEqual([]);
  expect([...listed]).toEqual(expect.arrayContaining(['refund_rejected', 'payment_reversed']));
  expect(events).toEqual(expect.arrayContaining(['capture.rejected', 'debit.rejected']));
}, 600_000);
