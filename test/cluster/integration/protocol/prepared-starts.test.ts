// Start on commit (docs/reference/extensions.md §3), on three real nodes with tokens.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { assent } from '../../../support/command.ts';
import { timeless } from '../../../support/wording.ts';
import { ADMIN_TOKEN, STRICT, type Texts } from '../../../unit/server/access/authorizers.ts';
import { ADMIN, send, tokenAt } from '../../../unit/server/access/clients.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { saga, type TransactionView } from '../lib/client.ts';
import { FAILURE, ONGOING, Participant } from '../lib/participant.ts';

const LONG_WAIT = { timeout: 30_000, interval: 50 };
const TOKEN = '.23456789ABCDEFGHJKLMNP';
let service: Participant;
let cluster: RealCluster;
let follower: RealNode;
let shop: Texts;

beforeAll(async () => {
  service = await Participant.start();
  cluster = await startCluster([1, 2, 3], { ...STRICT, 'api.operationTimeoutMs': '30s' });
  const roles = cluster.nodes.map(({ v1 }) => v1('GET /v1/overview', {}, ADMIN));
  const leaderId = (await Promise.all(roles))[0]?.cluster.leaderId;
  follower = cluster.nodes.find(({ id }) => id !== leaderId)!;
  shop = await tokenAt(follower, { name: 'shop', role: 'service', gidPrefix: 'shop-' });
});
afterAll(async () => {
  await cluster.close();
  await service.stop();
});

const post = (route: string, body: object, as = shop) =>
  send(follower, `POST /api/dtmsvr/${route}`, as, body);
const decide = (route: 'submit' | 'abort', id: string) =>
  post(route, { gid: id + TOKEN, trans_type: 'msg' });
const sagaOf = (gid: string, more: object = {}) =>
  saga(gid, [{ action: service.on(gid, {}), compensate: '' }], more);

function prepare(body: { gid: string }, more: object = {}, as = shop) {
  const route = 'steps' in body ? 'submit' : 'startWorkflow';
  const message = { gid: body.gid + TOKEN, query_prepared: service.on('silent', ONGOING) };
  return post('prepareStart', { ...message, start: { route, body }, ...more }, as);
}

async function query(gid: string): Promise<TransactionView | null> {
  const { text } = await send(follower, `GET /api/dtmsvr/query?gid=${gid}`, shop);
  return (JSON.parse(text) as { transaction: TransactionView | null }).transaction;
}

async function run(line: string): Promise<string> {
  const ASSENT_ENDPOINTS = `http://127.0.0.1:${follower.config.listen.httpPort}`;
  const { code, stdout, stderr } = await assent(line, {
    ASSENT_ENDPOINTS,
    ASSENT_TOKEN: ADMIN_TOKEN,
  });
  return `${code} ${stderr}${stdout}`.replace(/\s+/g, ' ');
}

async function listed(): Promise<readonly unknown[]> {
  const { problems } = await follower.v1('GET /v1/problems', {}, ADMIN);
  return problems.filter(({ severity }) => severity === 'problem').map(({ gids }) => gids);
}

it('a submit starts the saga with its options, and an abort starts nothing', async () => {
  const order = sagaOf('shop-1', { labels: { order: '1' }, concurrency_key: 'shop-ada' });
  for (const body of [order, order, sagaOf('shop-2')])
    expect(await prepare(body)).toMatchObject({ status: 200 });
  expect(await query('shop-1')).toBeNull();
  expect(await decide('submit', 'shop-1')).toMatchObject({ status: 200 });
  expect(await decide('abort', 'shop-2')).toMatchObject({ status: 200 });
  expect(await query(`shop-1${TOKEN}`)).toMatchObject({ status: 'succeed', start_gid: 'shop-1' });
  await expect
    .poll(() => query('shop-1'), LONG_WAIT)
    .toMatchObject({ status: 'succeed', labels: { order: '1' } });
  expect(await decide('submit', 'shop-1')).toMatchObject({ status: 200 });
  expect(await decide('submit', 'shop-2')).toMatchObject({ status: 409 });
  expect([await query('shop-2'), (await service.called('shop-1')).length]).toEqual([null, 1]);
  const { sentence } = await follower.v1(
    'GET /v1/transactions/{gid}/explanation',
    { gid: `shop-1${TOKEN}` },
    ADMIN,
  );
  expect(timeless(sentence)).toMatchInlineSnapshot(
    `"The message succeeded SPAN ago by starting shop-1, and waits for nothing."`,
  );
  const shown = await run(`txn show shop-1${TOKEN} --payloads`);
  expect(shown).toMatch(/^0 /);
  expect(timeless(shown)).toContain(timeless(sentence));
});

it('the check-back starts a workflow, also after its token was revoked', async () => {
  const brief = await tokenAt(follower, { name: 'brief', role: 'service' });
  const workflow = {
    gid: 'shop-3',
    trans_type: 'workflow',
    query_prepared: service.on('worker', ONGOING),
    custom_data: JSON.stringify({ name: 'order', data: btoa('7') }),
  };
  const soon = { timeout_to_fail: 1, retry_interval: 1 };
  await prepare(workflow, { ...soon, query_prepared: service.on('back', ONGOING) }, brief);
  await prepare(sagaOf('shop-4'), { ...soon, query_prepared: service.on('never', FAILURE) });
  await follower.v1('POST /v1/tokens/{name}/revoke', { name: 'brief' }, ADMIN);
  await service.called('back', 2);
  expect([await listed(), await query('shop-3')]).toEqual([[], null]);
  service.on('back', {});
  await service.called('worker');
  expect(await query('shop-3')).toMatchObject({ trans_type: 'workflow', status: 'prepared' });
  await expect.poll(() => query(`shop-4${TOKEN}`), LONG_WAIT).toMatchObject({ status: 'failed' });
  expect(await query('shop-4')).toBeNull();
});

it.each([
  ['a foreign gid', { gid: 'bank-1' }, 403, /gids that begin/],
  ['a foreign key', { concurrency_key: 'bank' }, 403, /concurrency keys that begin/],
  ['refuse', { concurrency_key: 'shop-a', on_conflict: 'refuse' }, 500, /start.body: on_conflict/],
  ['wait_result', { wait_result: true }, 500, /start.body: wait_result/],
  ['no steps', { steps: [], payloads: [] }, 500, /steps must not be empty/],
  ['another type', { trans_type: 'msg' }, 500, /trans_type must be saga/],
  ['bad orders', { custom_data: '{"concurrent":true,"orders":{"0":[0]}}' }, 500, /custom_data/],
  ['a run', { run: 'run-1' }, 500, /run is not for a start/],
])('the prepare rejects %s', async (_, fields, status, text) => {
  const gid = `shop-bad${TOKEN}`;
  const response = await prepare({ ...sagaOf('shop-bad'), ...fields }, { gid });
  expect(response.text).toMatch(text);
  expect([response.status, await query(gid)]).toEqual([status, null]);
});

it('the prepare needs a check-back, and no other request can name a start', async () => {
  expect((await prepare(sagaOf('shop-5'), { query_prepared: '' })).text).toMatch(/query_prepared/);
  const message = { gid: 'shop-6', trans_type: 'msg', payloads: ['{}'] };
  const options = { 'Assent-Options': '{"start":{"gid":"shop-7","type":"saga"}}' };
  for (const fields of [
    { steps: [{ action: 'assent://start' }] },
    { steps: [{ action: 'assent://start' }], protocol: 'grpc' },
    { steps: [{ action: '' }], branch_headers: options },
  ])
    expect(await post('submit', { ...message, ...fields })).toMatchObject({ status: 500 });
  expect(await query('shop-6')).toBeNull();
});

it.each(['shop-welcome', `shop-${'ü'.repeat(60)}`])(
  'an operator finds the attempts of the id %s',
  async (id) => {
    const head = id.slice(0, 50);
    const [aborted, sent] = [head + TOKEN, head + TOKEN.toLowerCase()];
    const message = { trans_type: 'msg', steps: [{ action: '' }], payloads: [''] };
    await post('submit', { ...message, gid: sent });
    await post('submit', { ...message, gid: `${head}.other${TOKEN}`, wait_result: true });
    await post('prepare', { ...message, gid: aborted });
    await decide('abort', head);
    await expect.poll(() => query(encodeURI(sent)), LONG_WAIT).toMatchObject({ status: 'succeed' });
    for (const command of ['show', 'explain']) {
      const output = await run(`txn ${command} ${id}`);
      expect(output).toContain(`attempts: ${sent} (succeed), ${aborted} (failed)`);
      expect(output).not.toContain('.other');
    }
  },
);

it('a gid that is taken after the prepare is a problem until an operator ends it', async () => {
  const gid = `shop-8${TOKEN}`;
  const other = saga('shop-8', [{ action: '', compensate: '' }]);
  await prepare(sagaOf('shop-8'));
  await post('submit', other);
  const late = await prepare(sagaOf('shop-8'), { gid: 'shop-8.late' });
  expect([late.status, JSON.parse(late.text)]).toMatchObject([409, { code: 'GID_TAKEN' }]);
  expect(await decide('submit', 'shop-8')).toMatchObject({ status: 200 });
  expect(await query(gid)).toMatchObject({ status: 'submitted', start_refused: true });
  const { text } = await send(follower, `GET /api/dtmsvr/query?gid=${gid}`, ADMIN);
  const { transaction } = JSON.parse(text) as { transaction: { last_error: string } };
  expect(transaction.last_error).toMatchInlineSnapshot(
    `"the start: another transaction has the gid, and differs in steps"`,
  );
  await expect.poll(listed, LONG_WAIT).toEqual([[gid]]);
  expect(await run(`txn explain ${gid}`)).toMatch(
    /^0 .*start of the saga shop-8.*was taken.*End it/,
  );
  expect(await run(`txn resolve ${gid} 01 action --reason test --yes`)).toMatch(/^7 .*a start/);
  expect(await run('target pause assent://start --force')).toMatch(/^7 .*no service/);

  expect(await run(`txn retry ${gid} --yes`)).toMatch(/^0 /);
  await expect.poll(() => run(`txn show ${gid}`), LONG_WAIT).toMatch(/01 action 2 .*differs in/);
  expect(await run(`txn force-stop ${gid} --reason done --yes`)).toMatch(/^0 /);
  await expect.poll(listed, LONG_WAIT).toEqual([]);
  expect(service.order('shop-8')).toEqual([]);
});
