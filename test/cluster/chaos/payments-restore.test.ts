// A real node is backed up while payments are open, goes on, and is killed. The provider forgets some keys, and the
// backup is restored. What may have been paid under a forgotten key waits for an operator, and nobody pays twice.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient, createWorkflow, UnavailableError } from '../../../src/client/index.ts';
import { Prng } from '../../simulation/prng.ts';
import { LocalCluster, type LocalNode, until } from '../../support/local-cluster.ts';
import { restoreNode } from '../../support/node-process.ts';
import { ANY_2XX } from '../../support/outcomes.ts';
import { insist } from './lib/insist.ts';
import { FlakyProvider } from './lib/provider.ts';

const SHORT_MS = 8_000;
const TIMEOUT_MS = 90_000;
/** The keys of `long` outlast the test. The provider never tells the old cluster the outcome of `mute`. */
const GIDS = ['long', 'short', 'mute'].flatMap((keys) =>
  ['saga', 'workflow'].flatMap((type) =>
    ['shipped', 'soldout'].flatMap((end) => [1, 2, 3].map((at) => `${keys}-${type}-${end}-${at}`)),
  ),
);

interface Summary {
  readonly gid: string;
  readonly status: string;
  readonly obstacle: {
    readonly errorKind: string;
    readonly branchId: string;
    readonly op: string;
    readonly row: number;
  } | null;
}

const hasEnded = ({ status }: Summary) => status === 'succeed' || status === 'failed';
const isStuck = ({ obstacle }: Summary) => obstacle?.errorKind === 'outcome_unknown';

function paymentOf(gid: string) {
  const isLong = gid.startsWith('long');
  return {
    idempotency: { lifetime: isLong ? 3_600_000 : SHORT_MS },
    refusedBy: [402],
    outcome: ANY_2XX,
    // The grace covers a slow machine.
    payload: { customer: gid, ...(!isLong && { keptMs: SHORT_MS + 2_000 }) },
  };
}

function post({ url }: LocalNode, path: string, body: object = {}): Promise<Response> {
  return fetch(url + path, { method: 'POST', body: JSON.stringify(body) });
}

/** Resolves once each transaction has ended or is stuck. */
function settled({ url }: LocalNode): Promise<Summary[]> {
  return until('each has ended or is stuck', TIMEOUT_MS, async () => {
    const response = await fetch(`${url}/v1/transactions?limit=100`);
    const { transactions = [] } = (await response.json()) as { transactions?: Summary[] };
    const isSettled = transactions.every((one) => hasEnded(one) || isStuck(one));
    return isSettled && transactions.length === GIDS.length ? transactions : undefined;
  });
}

async function restore(cluster: LocalCluster, file: string): Promise<void> {
  const node = await cluster.wipe(1);
  delete node.settings['cluster.join'];
  await restoreNode(node, file);
  await cluster.startAll();
  for (const gid of GIDS)
    expect((await post(node, `/v1/transactions/${gid}/release`)).status).toBe(200);
  expect((await post(node, '/v1/quarantine/release')).status).toBe(200);
}

/** A repair that is rejected, as while a run has the lease, is tried again in the next round. */
async function askProvider(node: LocalNode, provider: FlakyProvider, { gid, obstacle }: Summary) {
  const { branchId, op, row } = obstacle!;
  const shown = await fetch(`${node.url}/v1/transactions/${gid}?payloads=true`);
  const { rows } = (await shown.json()) as { rows: unknown[] };
  const keys = JSON.stringify(rows[row]).match(/(?<=Look up the key )\S+/g);
  const record = provider.recordOf(keys!.at(-1)!);
  if (record !== undefined && record.reply === undefined) return;
  const { status, body } = record?.reply ?? {};
  const outcome = status === undefined ? 'not-done' : status === 402 ? 'refused' : 'succeeded';
  const response = body && JSON.stringify(body);
  const request = { branchId, op, outcome, response, reason: 'asked the provider' };
  await post(node, `/v1/transactions/${gid}/resolve-branch`, request);
}

it('charges nobody twice across the expiry of keys and a restore', async () => {
  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const node = cluster.node(1);
  const provider = new FlakyProvider(new Prng('restore'), 200);
  async function respond(request: IncomingMessage, response: ServerResponse) {
    const url = request.url ?? '';
    if (url.startsWith('/pay/')) return provider.serve(request, response);
    const { status, body } = url.startsWith('/assent')
      ? await worker.serveCallback(url)
      : { status: url.includes('soldout') ? 409 : 200, body: '' };
    response.writeHead(status, { 'assent-barrier': 'none' }).end(body);
  }
  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [charges, refunds] = [`${origin}/pay/charges`, `${origin}/pay/refunds`];
  const order = createWorkflow({
    name: 'order',
    retryInterval: '1s',
    async run(flow) {
      await flow.call('charge', {
        ...paymentOf(flow.gid),
        url: charges,
        retry: { maxInterval: '2s' },
        compensate: { url: refunds, inputs: { charge: '/id' }, outcome: ANY_2XX },
      });
      await flow.call('ship', { url: `${origin}/ship`, compensate: false });
    },
  });
  const client = createClient({ endpoints: [node.url] });
  const errors: unknown[] = [];
  const worker = client.worker({
    callback: `${origin}/assent`,
    workflows: [order],
    verifyCallback: false,
    onError: (error) => error instanceof UnavailableError || errors.push(error),
  });
  onTestFinished(() => worker.halt());
  const begin = (gid: string) =>
    gid.includes('workflow')
      ? worker.start(order, undefined, { gid })
      : client
          .saga({ gid, retryIntervalSeconds: 1 })
          .add({
            ...paymentOf(gid),
            action: charges,
            compensate: refunds,
            compensateOutcome: ANY_2XX,
            compensateInputs: { charge: { path: '/id' } },
          })
          .add({ action: `${origin}/ship`, compensate: '' })
          .submit();

  provider.isMute = () => true;
  await Promise.all(GIDS.map((gid) => insist(() => begin(gid))));
  const file = join(cluster.directory, 'open.backup');
  writeFileSync(file, Buffer.from(await (await fetch(`${node.url}/v1/backup`)).arrayBuffer()));
  provider.isMute = (body) => body.includes('mute');
  const stuckOf = (all: Summary[]) => all.filter(isStuck).map(({ gid }) => gid);
  const withKeys = (pattern: RegExp) => GIDS.filter((gid) => pattern.test(gid));
  expect(stuckOf(await settled(node))).toEqual(expect.arrayContaining(withKeys(/^mute/)));

  provider.isMute = () => false;
  await until('keys expire', TIMEOUT_MS, async () => provider.hasForgottenShortKeys || undefined);
  const { charged, refunded } = provider.counts;
  await restore(cluster, file);
  expect(stuckOf(await settled(node)).sort()).toEqual(withKeys(/^(mute|short)/).sort());
  expect(provider.counts).toMatchObject({ charged, refunded });

  const ends = await until('the end of all', TIMEOUT_MS, async () => {
    const all = await settled(node);
    for (const stuck of all.filter(isStuck)) await askProvider(node, provider, stuck);
    return all.every(hasEnded) ? all : undefined;
  });
  expect([errors, provider.misuses]).toEqual([[], []]);
  const wrong = ends.filter(
    ({ gid, status }) => provider.balanceOf(gid) !== (status === 'succeed' ? 1 : 0),
  );
  expect(wrong).toEqual([]);
  expect(new Set(ends.map(({ status }) => status)).size).toBe(2);
  expect(refunded).toBeGreaterThan(0);
  expect(provider.counts.refunded).toBeGreaterThan(refunded);
}, 300_000);
