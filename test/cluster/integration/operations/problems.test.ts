// What needs an operator shows in every place that reports health.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createClient, createWorkflow } from '../../../../src/client/index.ts';
import { assent } from '../../../support/command.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { saga } from '../lib/client.ts';
import { ONGOING, Participant } from '../lib/participant.ts';

const LONG_WAIT = { timeout: 60_000, interval: 100 };
let service: Participant;
let cluster: RealCluster;
let node: RealNode;

beforeAll(async () => {
  service = await Participant.start();
  cluster = await startCluster([1], { 'alerts.webHook': service.on('alerts', {}) });
  node = cluster.nodes[0]!;
});
afterAll(async () => {
  await cluster.close();
  await service.stop();
});

async function run(line: string): Promise<string> {
  const ASSENT_ENDPOINTS = `http://127.0.0.1:${node.config.listen.httpPort}`;
  const { code, stdout, stderr } = await assent(line, { ASSENT_ENDPOINTS });
  return `${code} ${stderr}${stdout}`.replace(/\s+/g, ' ');
}

async function submit(gid: string, action: string, fields: object): Promise<void> {
  const body = saga(gid, [{ action, compensate: service.on('undo', {}) }], fields);
  await expect.poll(() => node.submit(body), LONG_WAIT).toMatchObject({ status: 200 });
}

async function listed(): Promise<readonly string[]> {
  const { problems } = await node.v1('GET /v1/problems', {});
  return problems
    .filter(({ severity }) => severity === 'problem')
    .map(({ kind, subject }) => `${kind} ${subject}`);
}

it('a kept key and stopped schedules are reported until an operator acts', async () => {
  await submit('holder', service.on('slow', ONGOING), { concurrency_key: 'account:7' });
  await submit('waiter', service.on('next', {}), { concurrency_key: 'account:7' });
  await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'holder', reason: 'test' });
  const transaction = {
    trans_type: 'msg',
    steps: [{ action: 'topic://nobody' }],
    payloads: ['{}'],
  };
  await node.v1('POST /v1/schedules/{id}', { id: 'digest', everyMs: 1_000, transaction });
  const { secret } = await node.v1('POST /v1/tokens', { name: 'gone', role: 'service' });
  await node.v1(
    'POST /v1/schedules/{id}',
    { id: 'leap', cron: '0 0 29 2 *', transaction },
    { authorization: `Bearer ${secret!}` },
  );
  await node.v1('POST /v1/tokens/{name}/revoke', { name: 'gone' });

  await expect
    .poll(listed, LONG_WAIT)
    .toEqual(['key_kept account:7', 'schedule_blocked digest', 'schedule_revoked leap']);
  expect(await run('check')).toMatch(
    /^5 .*problem keys .*account:7.*1 transaction waits.*problem schedules .*digest/,
  );
  expect(await run('stuck')).toMatch(/^0 .*account:7.*digest is blocked.*leap starts no run/);
  await expect
    .poll(
      () => node.metric('assent_problems{area="keys",kind="key_kept",severity="problem"}'),
      LONG_WAIT,
    )
    .toBe(1);
  const alerts = (await service.called('alerts', 3)).map(({ body }): unknown => JSON.parse(body));
  expect(alerts).toContainEqual(
    expect.objectContaining({ event: 'open', area: 'keys', error_kind: 'key_kept', gid: 'holder' }),
  );

  await node.v1('POST /v1/concurrency-keys/{key}/release', { key: 'account:7', holder: 'holder' });
  for (const id of ['digest', 'leap']) await node.v1('POST /v1/schedules/{id}/pause', { id });
  await service.called('next');
  expect(await listed()).toEqual([]);
}, 120_000);

it('an abort at once after a pivot is reported until an operator acknowledges it', {
  timeout: 120_000,
}, async () => {
  const payout = createWorkflow({
    name: 'payout',
    async run(flow) {
      await flow.call('pay', { url: service.on('pay', {}), ...WITH_KEY, pivot: true });
      await flow.sleep('settlement', '1d');
    },
  });
  const client = createClient({ endpoints: [`http://127.0.0.1:${node.config.listen.httpPort}`] });
  const callback = service.on('callback', {});
  const worker = client.worker({ callback, workflows: [payout], verifyCallback: false });
  onTestFinished(() => worker.close());
  const handle = await worker.start(payout, undefined, { gid: 'payout-1' });
  await expect.poll(async () => (await handle.status()).committed, LONG_WAIT).toEqual(['pay']);

  const abort = 'txn abort --reason asked --yes';
  expect(await run(`${abort} payout-1 --all-or-nothing`)).toMatch(/^7 .*too late/);
  expect(await run(`${abort} --gid-prefix payout- --all-or-nothing`)).toMatch(/too late/);
  expect(await listed()).toEqual([]);
  expect(await run(`${abort} payout-1`)).toMatch(/^0 .*pending.*--now/s);
  expect((await handle.status()).status).toBe('running');
  expect(await run(`${abort} payout-1 --now`)).toMatch(/^0 Done/);
  await expect.poll(listed, LONG_WAIT).toEqual(['workflow_interrupted payout-1']);
  expect(await run('check')).toMatch(/^5 .*problem workflows .*An abort ended .* payout-1/);
  expect(await run('stuck')).toMatch(/^0 .*payout-1 after a pivot/);
  await expect
    .poll(() => service.callsOf('alerts').map(({ body }): unknown => JSON.parse(body)), LONG_WAIT)
    .toContainEqual(expect.objectContaining({ event: 'open', area: 'workflows', gid: 'payout-1' }));

  expect(await run('txn acknowledge payout-1 --reason booked')).toMatch(/^0 Acknowledged/);
  expect(await listed()).toEqual([]);
  expect(await run('txn acknowledge payout-1 payout-2')).toMatch(
    /^0 Acknowledged 0 .*payout-2 was not/,
  );
});

it('the zero values of a client that sends all fields ask for no key', async () => {
  await submit('plain', service.on('plain', {}), {
    concurrency_key: '',
    on_conflict: '',
    gid_retention_ms: 0,
  });
  expect(await node.v1('GET /v1/transactions/{gid}', { gid: 'plain' })).not.toHaveProperty(
    'concurrencyKey',
  );
});

it('erasure finds what a list finds, whatever ends the lines', async () => {
  for (const id of [1, 2, 3, 4, 5])
    await submit(`order-${id}`, service.on('order', {}), {
      labels: { customer: `c-${id}`, shop: 'eu' },
      wait_result: true,
    });
  const erase = (selector: string) => run(`txn erase ${selector} --reason asked --yes`);
  expect(await erase('--label customer=c-1,shop=us')).toMatch(
    /^0 No stored transaction matches "customer=c-1,shop=us"/,
  );
  expect(await erase('--label "shop=eu, customer=c-1\r"')).toMatch(/^0 .*Erased 1 transaction/);
  expect(await node.v1('POST /v1/erasures', { label: 'customer=c-2 \r' })).toMatchObject({
    count: 1,
  });
  expect(await erase('order-3,order-4')).toMatch(/^6 .*count as part of a gid/);
  expect(await erase('"order-3\r"')).toMatch(/^0 .*Erased 1 transaction/);
  const folder = mkdtempSync(`${tmpdir()}/assent-gids-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/gids`, '\ufefforder-4\r\n\r\n  \r\norder-5\r\n', 'utf16le');
  expect(await erase(`--gids-file ${folder}/gids`)).toMatch(/^0 .*Erased 2 transactions/);
});

function fileWith(text: string): string {
  const folder = mkdtempSync(`${tmpdir()}/assent-input-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/input`, text);
  return `${folder}/input`;
}

it('erasure ignores the blanks around a line, unless they are part of a gid', async () => {
  for (const gid of ['padded', 'tabbed', 'twin', 'twin '])
    await submit(gid, service.on('order', {}), { wait_result: true });
  const erase = (lines: string) =>
    run(`txn erase --gids-file ${fileWith(lines)} --reason asked --yes`);
  expect(await erase(' padded \ntabbed \t\ntwin \n')).toMatch(/^0 .*Erased 3 transactions/);
  expect(await erase('twin\n')).toMatch(/^0 .*Erased 1 transaction/);
});

it('a payload file must not be empty, nor replace JSON with anything else', async () => {
  await submit('json', service.on('slow', ONGOING), { payloads: ['{"cents":1}'] });
  await submit('form', service.on('slow', ONGOING), { payloads: ['cents=1'] });
  const edit = (gid: string, text: string) =>
    run(`txn edit ${gid} 01 action --payload-file ${fileWith(text)} --force --reason typo --yes`);
  const payloadOf = async (gid: string) => {
    const { rows } = await node.v1('GET /v1/transactions/{gid}', { gid, payloads: true });
    return rows.find(({ op }) => op === 'action')?.payload?.data;
  };
  expect(await edit('json', '')).toMatch(/^2 .*input is empty/);
  expect(await edit('json', '{"cents":2,}')).toMatch(/^2 .*not valid JSON at line 1, column 12/);
  expect(await payloadOf('json')).toBe('{"cents":1}');
  expect(await edit('json', '{"cents":2}')).toMatch(/^0 /);
  expect(await edit('form', 'cents=2')).toMatch(/^0 /);
  expect([await payloadOf('json'), await payloadOf('form')]).toEqual(['{"cents":2}', 'cents=2']);
});
