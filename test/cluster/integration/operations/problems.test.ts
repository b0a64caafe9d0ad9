// What needs an operator shows in every place that reports health.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createClient, createWorkflow } from '../../../../src/client/index.ts';
import { assent, type Ran } from '../../../support/command.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { timeless, wordingOf } from '../../../support/wording.ts';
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

function run(line: string): Promise<Ran> {
  const ASSENT_ENDPOINTS = `http://127.0.0.1:${node.config.listen.httpPort}`;
  return assent(line, { ASSENT_ENDPOINTS });
}

/** Its exit code and its output, in one line. */
async function said(line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line);
  return `${code} ${stderr}${stdout}`.replace(/\s+/g, ' ');
}

async function erasedCount(selector: string): Promise<number> {
  const { code, stdout, stderr } = await run(`txn erase ${selector} --reason asked --yes --json`);
  expect(code, stderr).toBe(0);
  return (JSON.parse(stdout) as { count: number }).count;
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

/** Like `said`, for a command that must print the messages of an area's problems. */
async function reportedBy(line: string, area: string): Promise<string> {
  const output = timeless(await said(line));
  const { problems } = await node.v1('GET /v1/problems', {});
  for (const { message } of problems.filter((one) => one.area === area))
    expect(output).toContain(timeless(message));
  return output;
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
  expect(await said('check')).toMatch(
    /^5 .*problem keys .*account:7.*1 transaction waits.*problem schedules .*digest/,
  );
  expect(await reportedBy('stuck', 'schedules')).toMatch(/^0 .*account:7.*digest.*leap/);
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
  expect(await wordingOf(run(`${abort} payout-1 --all-or-nothing`), 7)).toMatchSnapshot();
  expect(await said(`${abort} --gid-prefix payout- --all-or-nothing`)).toMatch(/too late/);
  expect(await listed()).toEqual([]);
  expect(await wordingOf(run(`${abort} payout-1`), 0)).toMatchSnapshot();
  expect((await handle.status()).status).toBe('running');
  expect(await wordingOf(run(`${abort} payout-1 --now`), 0)).toMatchSnapshot();
  await expect.poll(listed, LONG_WAIT).toEqual(['workflow_interrupted payout-1']);
  const { problems } = await node.v1('GET /v1/problems', {});
  expect(timeless(problems[0]?.message)).toMatchSnapshot();
  expect(await reportedBy('check', 'workflows')).toMatch(/^5 .*problem workflows .* payout-1/);
  expect(await reportedBy('stuck', 'workflows')).toMatch(/^0 .*payout-1/);
  await expect
    .poll(() => service.callsOf('alerts').map(({ body }): unknown => JSON.parse(body)), LONG_WAIT)
    .toContainEqual(expect.objectContaining({ event: 'open', area: 'workflows', gid: 'payout-1' }));

  expect(await wordingOf(run('txn acknowledge payout-1 --reason booked'), 0)).toMatchSnapshot();
  expect(await listed()).toEqual([]);
  expect(await wordingOf(run('txn acknowledge payout-1 payout-2'), 0)).toMatchSnapshot();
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
  expect(await wordingOf(erase('--label customer=c-1,shop=us'), 0)).toMatchSnapshot();
  expect(await erasedCount('--label "shop=eu, customer=c-1\r"')).toBe(1);
  expect(await node.v1('POST /v1/erasures', { label: 'customer=c-2 \r' })).toMatchObject({
    count: 1,
  });
  expect(await wordingOf(erase('order-3,order-4'), 6)).toMatchSnapshot();
  expect(await erasedCount('"order-3\r"')).toBe(1);
  const folder = mkdtempSync(`${tmpdir()}/assent-gids-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/gids`, '\ufefforder-4\r\n\r\n  \r\norder-5\r\n', 'utf16le');
  expect(await erasedCount(`--gids-file ${folder}/gids`)).toBe(2);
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
  const erase = (lines: string) => erasedCount(`--gids-file ${fileWith(lines)}`);
  expect(await erase(' padded \ntabbed \t\ntwin \n')).toBe(3);
  expect(await erase('twin\n')).toBe(1);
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
  expect(await wordingOf(edit('json', ''), 2)).toMatchSnapshot();
  expect(await wordingOf(edit('json', '{"cents":2,}'), 2)).toMatchSnapshot();
  expect(await payloadOf('json')).toBe('{"cents":1}');
  expect(await edit('json', '{"cents":2}')).toMatchObject({ code: 0 });
  expect(await edit('form', 'cents=2')).toMatchObject({ code: 0 });
  expect([await payloadOf('json'), await payloadOf('form')]).toEqual(['{"cents":2}', 'cents=2']);
});
