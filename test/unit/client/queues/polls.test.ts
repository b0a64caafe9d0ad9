// What a worker with a queue sends, whatever the cluster does with its polls.

import { expect, it } from 'vitest';
import { createWorkflow, type Workflow } from '../../../../src/client/index.ts';
import { ScriptedCluster, type Sent } from './scripted-cluster.ts';

const order = createWorkflow({ name: 'order', run: () => Promise.resolve() });
const workflows: readonly Workflow[] = [order];
const ENDED = { status: 'succeed', workflow: 'order' };

function work(...gids: readonly string[]): object {
  return { work: gids.map((gid) => ({ id: `id-${gid}`, gid, workflow: 'order', more: 1 })) };
}

function gapsOf(requests: readonly Sent[]): number[] {
  return requests.slice(1).map(({ atMs }, at) => atMs - requests[at]!.atMs);
}

it('takes the lease of each workflow that a poll returns, and has polled again by then', async () => {
  const cluster = new ScriptedCluster();
  const routes: string[] = [];
  cluster.onRequest = ({ route }) => routes.push(route);
  cluster.client.worker({ ...cluster.shop, workflows, callback: 'http://shop/callback' });
  const first = await cluster.poll();
  expect(first.body).toMatchObject({ queue: 'shop', seq: 1, room: 1_000, barriers: [] });
  expect(first.body['workflows']).toContain('order');
  expect(first.body['workflows']).not.toContain('assent.verify');
  await first.respond(work('a', 'b'));
  expect(routes).toEqual(['pollQueue', 'pollQueue', 'checkpointWorkflow', 'checkpointWorkflow']);
  expect((await cluster.poll()).body).toMatchObject({ seq: 2, room: 998 });
  const [a, b] = cluster.sent('checkpointWorkflow');
  expect(a?.body).toMatchObject({ gid: 'a', seq: 0, workflow: 'order', callbacks: ['queue:shop'] });
  await a?.respond(ENDED);
  await b?.respond({ status: 'prepared', workflow: 'order' });
  expect(cluster.answers).toMatchObject([{ id: 'id-b', gid: 'b', outcome: 'busy' }]);
});

it("WP1: gives up a poll without a response after 5 s, whatever the client's timeouts, and asks the next node", async () => {
  const cluster = new ScriptedCluster({ attemptTimeoutMs: 500, totalTimeoutMs: 1_000 });
  cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.clock.advance(5_200);
  expect(cluster.sent('pollQueue')).toMatchObject([
    { node: 'a', atMs: 0, isOpen: false },
    { node: 'b', atMs: 5_075, isOpen: true, body: { seq: 2 } },
  ]);
});

it.each([
  [401, {}, /answered 401/],
  [403, { message: 'the token may not poll shop' }, /may not poll/],
  [404, {}, /answered 404/],
  [409, {}, /answered 409/],
  [500, {}, /answered 500/],
  [503, { code: 'NO_LEADER' }, /503/],
  [200, 'a login page', /no JSON object/],
  [200, { work: [{}] }, /no work/],
])('WP1: keeps polling after %i %j, with backoff, and logs that', async (status, body, cause) => {
  const cluster = new ScriptedCluster();
  cluster.onRequest = (sent) => sent.respond(body, { status });
  cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.clock.advance(100_000);
  const gaps = gapsOf(cluster.sent('pollQueue'));
  expect(gaps.slice(0, 8)).toEqual([75, 150, 300, 600, 1_200, 2_400, 3_750, 3_750]);
  expect(gaps.at(-1)).toBe(3_750);
  expect(cluster.log).toHaveLength(4);
  expect(cluster.log[0]).toMatch(cause);
  cluster.onRequest = undefined;
  await cluster.clock.advance(3_750);
  await (await cluster.poll()).respond(work('a'));
  expect(cluster.log.at(-1)).toMatch(/polls the queue shop for workflows again/);
  expect(cluster.sent('checkpointWorkflow')).toHaveLength(1);
});

it('WP1: outlasts a token that throws, and a log that throws', async () => {
  let isBroken = true;
  const fail = (): never => {
    throw new Error('broken');
  };
  const cluster = new ScriptedCluster({ token: () => (isBroken ? fail() : 'secret') });
  cluster.client.worker({ queue: 'shop', log: fail, workflows });
  await cluster.clock.advance(200);
  isBroken = false;
  expect((await cluster.poll()).isOpen).toBe(true);
});

it('waits as Retry-After asks, up to 5 s', async () => {
  const cluster = new ScriptedCluster();
  const waits = ['2', '3600', 'never'];
  cluster.onRequest = (sent) => sent.respond({}, { status: 429, retryAfter: waits.shift() });
  cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.clock.advance(7_500);
  expect(gapsOf(cluster.sent('pollQueue'))).toEqual([2_075, 5_000, 300]);
});

it('does not spin on polls that return empty at once', async () => {
  const cluster = new ScriptedCluster();
  cluster.onRequest = (sent) => sent.respond(work());
  cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.clock.advance(1_000);
  expect(cluster.sent('pollQueue')).toHaveLength(7);
});

it('WP2: a full worker only says that it is alive, and polls as soon as it has room', async () => {
  const cluster = new ScriptedCluster();
  cluster.client.worker({ ...cluster.shop, workflows, runsMax: 2 });
  await (await cluster.poll()).respond(work('a', 'b', 'surplus'));
  expect(cluster.sent('checkpointWorkflow')).toHaveLength(2);
  expect(cluster.answers).toMatchObject([{ gid: 'surplus', outcome: 'busy' }]);
  cluster.onRequest = (sent) => sent.body['room'] === 0 && sent.respond(work());
  await cluster.clock.advance(7_000);
  await cluster.sent('checkpointWorkflow')[0]?.respond(ENDED);
  expect(cluster.sent('pollQueue').map(({ atMs, body }) => [atMs, body['room']])).toEqual([
    [0, 2],
    [3_000, 0],
    [6_000, 0],
    [7_000, 1],
  ]);
});

it('answers with an error for work that it does not know', async () => {
  const cluster = new ScriptedCluster();
  cluster.client.worker({ ...cluster.shop, workflows });
  const items = [
    { id: '1', gid: 'a', workflow: 'refund' },
    { id: '2', gid: 'b' },
  ];
  await (await cluster.poll()).respond({ work: items });
  expect(cluster.sent('answerQueue')).toHaveLength(1);
  expect(cluster.answers).toMatchObject([
    { outcome: 'error', detail: 'this worker has no workflow named refund' },
    { outcome: 'error' },
  ]);
});

it('WP3: leaves at its shutdown, and gives back what its last poll returns', async () => {
  const cluster = new ScriptedCluster();
  const worker = cluster.client.worker({ ...cluster.shop, workflows });
  const open = await cluster.poll();
  cluster.onRequest = (sent) => sent.respond(work());
  const closed = worker.close();
  await open.respond(work('a'));
  await closed;
  await cluster.clock.advance(60_000);
  expect(cluster.sent('pollQueue')).toMatchObject([
    {},
    { body: { worker: open.body['worker'], seq: 2, room: 0, leaving: true } },
  ]);
  expect(cluster.sent('checkpointWorkflow')).toEqual([]);
  expect(cluster.answers).toMatchObject([{ gid: 'a', outcome: 'busy' }]);
});

it('closes within a second while the cluster does not respond', async () => {
  const cluster = new ScriptedCluster();
  const worker = cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.poll();
  const closed = worker.close();
  await cluster.clock.advance(1_000);
  await closed;
  expect(cluster.sent('pollQueue').filter(({ isOpen }) => isOpen)).toEqual([]);
  expect(cluster.log).toEqual([]);
});

it('sends nothing after a halt', async () => {
  const cluster = new ScriptedCluster();
  const worker = cluster.client.worker({ ...cluster.shop, workflows });
  await cluster.poll();
  worker.halt();
  await worker.close();
  await cluster.clock.advance(60_000);
  expect(cluster.sent('pollQueue')).toMatchObject([{ isOpen: false }]);
});

it.each([
  [{ workflows }, /callback must be .* unless there is the option queue/],
  [{ queue: 'shop' }, /workflows must be a list/],
  [{ queue: 'my shop', workflows }, /queue must be a name/],
  [{ queue: '8080', workflows }, /not of digits only/],
  [{ queue: 'shop', workflows, serverless: true }, /serverless worker cannot poll/],
  [{ queue: 'shop', workflows, callback: 'shop' }, /callback must be a URL/],
  [{ queue: 'shop', workflows, formerCallbacks: ['http://old'] }, /needs the option callback/],
  [{ callback: 'http://shop', workflows, barriers: [] }, /needs the option queue/],
  [{ queue: 'shop', barriers: [{}] }, /barriers must be a list/],
])('rejects the options %j, and does not poll', async (options, message) => {
  const cluster = new ScriptedCluster();
  expect(() => cluster.client.worker(options as never)).toThrow(message);
  await cluster.clock.advance(0);
  expect(cluster.sent('pollQueue')).toEqual([]);
});

it('serves no callback without that option, and starts nothing with both', async () => {
  const { client, shop } = new ScriptedCluster();
  const worker = client.worker({ ...shop, workflows });
  const query = '?gid=a&trans_type=workflow&branch_id=00&op=order';
  expect(await worker.serveCallback(query)).toMatchObject({ status: 500 });
  await expect(worker.verify()).rejects.toThrow(/only a queue/);
  const both = { queue: 'shop', callback: 'http://shop' };
  await expect(client.startWorkflow(order, undefined, both)).rejects.toThrow(/not both/);
});
