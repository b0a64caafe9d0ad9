// Queues on three real nodes, with workers that speak the protocol by hand.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { QUEUE_ROUTES } from '../../../../src/contract/index.ts';
import { assent } from '../../../support/command.ts';
import { timeless } from '../../../support/wording.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { Participant } from '../lib/participant.ts';

const LONG_WAIT = { timeout: 60_000, interval: 100 };
const POLL = QUEUE_ROUTES['POST /api/dtmsvr/pollQueue'];
let cluster: RealCluster;
let follower: RealNode;
let seq = 0;

beforeAll(async () => {
  cluster = await startCluster([1, 2, 3]);
  const leader = await cluster.leader();
  follower = cluster.nodes.find((node) => node !== leader)!;
});
afterAll(() => cluster.close());

const baseOf = (node: RealNode): string => `http://127.0.0.1:${node.config.listen.httpPort}`;

async function post(route: string, body: object, token?: string) {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const url = `${baseOf(follower)}/api/dtmsvr/${route}`;
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  const code = response.headers.get('assent-code');
  return {
    status: response.status,
    code,
    body: (await response.json()) as Record<string, unknown>,
  };
}

async function poll(fields: object, token?: string) {
  seq += 1;
  const request = { worker: 'w', seq, room: 10, workflows: ['order'], ...fields };
  const { status, body } = await post('pollQueue', request, token);
  expect(status, JSON.stringify(body)).toBe(200);
  return POLL.response.parse(body).work;
}

const workflow = (queue: string, name = 'order') => ({
  trans_type: 'workflow',
  query_prepared: `queue:${queue}`,
  custom_data: JSON.stringify({ name }),
});

async function start(gid: string, queue: string, name?: string): Promise<void> {
  expect(await post('startWorkflow', { gid, ...workflow(queue, name) })).toMatchObject({
    status: 200,
  });
}

async function complete(gid: string, queue: string): Promise<void> {
  await post('checkpointWorkflow', { gid, run: 'r', seq: 0, callbacks: [`queue:${queue}`] });
  const events = [{ type: 'complete' }];
  const { body } = await post('checkpointWorkflow', { gid, run: 'r', seq: 1, events });
  expect(body).toMatchObject({ status: 'succeed' });
}

async function run(line: string): Promise<string> {
  const { code, stdout, stderr } = await assent(line, { ASSENT_ENDPOINTS: baseOf(follower) });
  return `${code} ${stderr}${stdout}`.replace(/\s+/g, ' ');
}

it('a poll at a follower gets a workflow that starts meanwhile', async () => {
  const work = poll({ queue: 'first' });
  await start('first-1', 'first');
  expect(await work).toMatchObject([{ gid: 'first-1', workflow: 'order' }]);
  await complete('first-1', 'first');
});

it('a check-back that requires a receipt is answered through the queue', async () => {
  const service = await Participant.start();
  onTestFinished(() => service.stop());
  for (const [outcome, status] of [
    ['committed', 'succeed'],
    ['not_committed', 'failed'],
  ]) {
    const gid = `message-${outcome}`;
    const prepared = await post('prepare', {
      gid,
      trans_type: 'msg',
      query_prepared: 'queue:mail?barrier=db',
      timeout_to_fail: 1,
      require_receipt: true,
      steps: [{ action: '' }],
      payloads: ['{}'],
    });
    expect(prepared).toMatchObject({ status: 200 });
    const [item] = await poll({ queue: 'mail', barriers: ['db'] });
    expect(item).toMatchObject({ gid, barrier: 'db' });
    await post('answerQueue', { queue: 'mail', answers: [{ id: item!.id, gid, outcome }] });
    await expect
      .poll(() => follower.v1('GET /v1/transactions/{gid}', { gid }), LONG_WAIT)
      .toMatchObject({ status });
  }
});

it('a token with a prefix keeps to its queues and its gids, until it is revoked', async () => {
  const name = 'tenant';
  const { secret } = await follower.v1('POST /v1/tokens', {
    name,
    role: 'service',
    gidPrefix: 't-',
  });
  const refusalOf = async (route: string, request: object) => {
    const { status, body } = await post(route, request, secret!);
    expect(status).toBe(403);
    return body['message'];
  };
  const ofQueues = await refusalOf('pollQueue', { queue: 'first', worker: 'w' });
  expect(ofQueues).toMatchInlineSnapshot(`"tenant may only use queues that begin with "t-""`);
  const answers = [{ id: 'a', gid: 'other', outcome: 'not_committed' }];
  expect(await refusalOf('answerQueue', { queue: 't-shop', answers })).toMatchInlineSnapshot(
    `"tenant may only use gids that begin with "t-""`,
  );
  expect(await refusalOf('answerQueue', { queue: 'first' })).toBe(ofQueues);
  expect(await refusalOf('startWorkflow', { gid: 't-0', ...workflow('first') })).toBe(ofQueues);
  const child = { type: 'child', name: 'c', start: workflow('first') };
  const parent = { gid: 't-0', ...workflow('t-shop'), run: 'r', events: [child] };
  expect((await post('startWorkflow', parent, secret!)).body['message']).toContain(ofQueues);
  const transaction = workflow('first');
  const headers = { authorization: `Bearer ${secret!}` };
  await expect(
    follower.v1('POST /v1/schedules/{id}', { id: 't-s', everyMs: 60_000, transaction }, headers),
  ).rejects.toThrow(String(ofQueues));

  await start('foreign', 't-shop');
  await start('t-1', 't-shop');
  expect(await poll({ queue: 't-shop' }, secret!)).toMatchObject([{ gid: 't-1' }]);
  for (const gid of ['foreign', 't-1']) await complete(gid, 't-shop');
  await follower.v1('POST /v1/tokens/{name}/revoke', { name });
  const refused = await post('pollQueue', { queue: 't-shop', worker: 'w' }, secret!);
  expect(refused.status).toBe(401);
});

it.each(['viewer', 'operator'] as const)(
  'the role %s can neither poll nor answer',
  async (role) => {
    const { secret } = await follower.v1('POST /v1/tokens', { name: role, role });
    for (const route of ['pollQueue', 'answerQueue'])
      expect((await post(route, { queue: 'first', worker: 'w' }, secret!)).status).toBe(403);
  },
);

it('bad input is rejected with the name of its field', async () => {
  const answer = { id: 'a', gid: 'g', outcome: 'busy' };
  const many = (count: number, value: unknown): unknown[] => Array<unknown>(count).fill(value);
  for (const [route, field, values] of [
    ['pollQueue', 'queue', ['', '80', 'a?barrier=b', 'a\n', 'q'.repeat(101), 7]],
    ['pollQueue', 'worker', ['', 'a b', 'w'.repeat(65), {}]],
    ['pollQueue', 'seq', [-1, 0.5, 1e300, '1']],
    ['pollQueue', 'room', [-1, 0.5, 1e300, '1']],
    ['pollQueue', 'workflows', ['order', [''], [null], ['w'.repeat(129)], many(1_001, 'w')]],
    ['pollQueue', 'barriers', [{}, ['a b'], [1], many(201, 'b')]],
    ['pollQueue', 'leaving', ['true']],
    ['answerQueue', 'answers', [{}, [null], many(257, answer), [{ ...answer, outcome: 'ok' }]]],
  ] as const)
    for (const value of values) {
      const { code, body } = await post(route, { queue: 'bad', worker: 'w', [field]: value });
      expect(code).toBe('INVALID_REQUEST');
      expect(body['message']).toContain(field);
    }
});

it('operators see work without a worker, and can move, pause and schedule it', async () => {
  await start('lost', 'shpo', 'refund');
  await expect
    .poll(async () => (await follower.v1('GET /v1/problems', {})).problems, LONG_WAIT)
    .toContainEqual(
      expect.objectContaining({ area: 'queues', kind: 'no_worker', subject: 'shpo' }),
    );
  const { problems } = await follower.v1('GET /v1/problems', {});
  const message = timeless(problems.find(({ subject }) => subject === 'shpo')?.message);
  expect(message).toMatchInlineSnapshot(
    `"The queue shpo has 1 workflow named "refund", due for up to SPAN, and no worker with that workflow polls the queue."`,
  );
  expect(timeless(await run('check'))).toContain(`queues ${message}`);
  expect(await run('queue list')).toMatch(/^0 .*shpo no worker 0 1 \d+s/);
  expect(await run('queue show shpo')).toMatch(/workflow refund 1 \d+s 0/);
  expect(await run('queue show none --json')).toMatch(/^6 .*"NO_SUCH_THING"/);
  const { waitsFor } = await follower.v1('GET /v1/transactions/{gid}/explanation', { gid: 'lost' });
  expect(timeless(waitsFor)).toMatchInlineSnapshot(
    `"a worker of the queue shpo that has the workflow "refund", and has waited for SPAN"`,
  );
  expect(timeless(await run('txn explain lost'))).toContain(timeless(waitsFor));
  expect(await (await cluster.leader()).metric('assent_queue_backlog{queue="shpo"}')).toBe(1);

  const shop = { queue: 'shop', workflows: ['refund'], label: 'host\u001b[2J:1' };
  await poll({ ...shop, room: 0 });
  expect(await run('target pause queue:shop --yes')).toMatch(/^0 /);
  expect(await run('txn edit lost 00 resume --url queue:shop --reason typo --yes')).toMatch(/^0 /);
  expect(await poll(shop)).toEqual([]);
  expect(await run('queue show shop')).toMatch(/shop paused 1 1 .* host\[2J:1 /);
  const work = poll(shop);
  expect(await run('target resume queue:shop --yes')).toMatch(/^0 /);
  expect(await work).toMatchObject([{ gid: 'lost' }]);
  await complete('lost', 'shop');

  const folder = mkdtempSync(join(tmpdir(), 'assent-queues-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'run.json');
  writeFileSync(file, JSON.stringify(workflow('shop', 'refund')));
  expect(await run(`schedule set daily --every 1d --transaction-file ${file}`)).toMatch(/^0 /);
  await follower.v1('POST /v1/schedules/{id}/trigger', { id: 'daily' });
  expect(await poll(shop)).toMatchObject([{ workflow: 'refund' }]);
});

it('an open poll follows the leader through a transfer', async () => {
  const work = poll({ queue: 'moved' });
  await follower.v1('POST /v1/raft/transfer-leader', {});
  await start('moved-1', 'moved');
  const items = await work;
  expect(items.length > 0 ? items : await poll({ queue: 'moved' })).toMatchObject([
    { gid: 'moved-1' },
  ]);
});
