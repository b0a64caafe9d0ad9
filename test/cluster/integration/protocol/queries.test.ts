// What /v1 shows of transactions and of the cluster, with whole nodes in this process.

import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { ENDPOINTS, type ResponseOf } from '../../../../src/contract/index.ts';
import { timeless } from '../../../support/wording.ts';
import {
  type RealCluster,
  type RealNode,
  startCluster,
  until,
} from '../../../unit/server/real-nodes.ts';

/** It answers with the status that the path begins with. */
const service = createServer((request, response) => {
  response.writeHead(Number(request.url?.slice(1, 4))).end('SECRET answer');
});
let target: string;
let cluster: RealCluster;

beforeAll(async () => {
  await once(service.listen(0, '127.0.0.1'), 'listening');
  target = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
});
afterEach(() => cluster.close());
afterAll(() => void service.close());

async function start(...ids: number[]): Promise<readonly [RealNode, RealNode, RealNode]> {
  cluster = await startCluster(ids);
  const leader = await cluster.leader();
  const [one = leader, other = leader] = cluster.nodes.filter((node) => node !== leader);
  return [leader, one, other];
}

function saga(gid: string, status: number) {
  const action = `${target.replace('//', '//ann:SECRET@')}/${status}?key=SECRET`;
  return {
    gid,
    trans_type: 'saga',
    steps: [{ action, compensate: '' }],
    payloads: ['"SECRET payload"'],
    branch_headers: { key: 'SECRET' },
    custom_data: '{"a":"SECRET"}',
    retry_interval: 600,
    request_timeout: 60,
  };
}

/** Resolves when the saga has ended or is stuck. */
async function run(node: RealNode, gid: string, status: number): Promise<void> {
  await until(async () => (await node.submit(saga(gid, status))).status < 500);
  await until(
    async () =>
      (await node.v1('GET /v1/transactions/{gid}/explanation', { gid })).cause !== 'running',
  );
}

const urlOf = (node: RealNode, path: string) =>
  `http://127.0.0.1:${node.config.listen.httpPort}${path}`;

async function listen(node: RealNode, query = '', headers: Record<string, string> = {}) {
  const request = get(urlOf(node, `/v1/events${query}`), { headers, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const events: ResponseOf<'GET /v1/events'>[] = [];
  let lastId = '';
  createInterface(response)
    .on('line', (line) => {
      if (line.startsWith('id: ')) lastId = line.slice(4);
      if (line.startsWith('data: '))
        events.push(ENDPOINTS['GET /v1/events'].response.parse(JSON.parse(line.slice(6))));
    })
    .on('error', () => undefined);
  const told = () => JSON.stringify(events);
  return {
    response,
    told,
    lastId: () => lastId,
    hears: (text: string) => until(async () => told().includes(text)),
  };
}

async function viewer(node: RealNode): Promise<Record<string, string>> {
  const { secret } = await node.v1('POST /v1/tokens', { name: 'eve', role: 'viewer' });
  return { authorization: `Bearer ${secret}` };
}

describe('every node', () => {
  it('shows the same incident, and what it knows of it without a majority', async () => {
    const [leader, follower, third] = await start(1, 2, 3);
    expect(await follower.v1('GET /v1/stuck')).toMatchObject({ count: 0, oldestAgeMs: null });
    for (const [gid, status] of Object.entries({ good: 200, bad: 409, 'ä/1': 503, b: 503, c: 425 }))
      await run(leader, gid, status);
    const groups = [
      { target, errorKind: 'http_503', count: 2, sampleGids: ['ä/1', 'b'] },
      { target, errorKind: 'ongoing', count: 1 },
    ];
    for (const { v1 } of cluster.nodes) {
      expect(await v1('GET /v1/stuck')).toMatchObject({ count: 3, complete: true, groups });
      expect(await v1('GET /v1/transactions', { target, errorKind: 'http_503' })).toMatchObject({
        transactions: [{ gid: 'b' }, { gid: 'ä/1' }],
        next: null,
      });
    }
    await fetch(urlOf(third, '/api/dtmsvr/forceStop'), { method: 'POST', body: '{"gid":"ä/1"}' });
    const { nowMs } = await leader.v1('GET /v1/stuck');
    for (const { v1 } of cluster.nodes) {
      expect(await v1('GET /v1/stuck')).toMatchObject({ count: 2 });
      await until(async () => (await v1('GET /v1/overview')).nowMs > nowMs + 1_000);
      const { history } = await v1('GET /v1/overview');
      const sums = (['begun', 'succeeded', 'failed'] as const).map((name) =>
        history.reduce((sum, second) => sum + second[name], 0),
      );
      expect(sums).toEqual([5, 1, 2]);
    }
    await until(async () => (await follower.v1('GET /v1/overview')).cluster.health === 'well');
    await third.node.stop();
    await until(async () => (await follower.v1('GET /v1/overview')).cluster.health === 'degraded');
    await leader.node.stop();
    expect(await follower.v1('GET /v1/overview')).toMatchObject({
      stale: true,
      cluster: { health: 'unavailable' },
      unfinished: { submitted: 2 },
    });
  });

  it('EV1: continues the events of another node that has stopped', async () => {
    const [leader, follower, third] = await start(1, 2, 3);
    const first = await listen(leader);
    await run(leader, 'early', 200);
    await first.hears('"early","status":"succeed"');
    const onlooker = await listen(third);
    await leader.node.stop();
    await until(async () => first.response.complete);
    await run(follower, 'missed', 409);
    await onlooker.hears(`"leaderId":${(await cluster.leader()).id}`);
    const second = await listen(follower, '?after=0', { 'last-event-id': first.lastId() });
    await second.hears('"missed","status":"failed"');
    await third.v1('POST /v1/topics/{name}/subscribe', { name: 't', url: target });
    await second.hears('"topics"');
    expect(second.told()).not.toMatch(/early|resync/);
    await (await listen(follower, '?after=99999999')).hears('resync');
  });
});

describe('a node', () => {
  it('TV1: shows a viewer nothing that clients or services wrote, and audits who reads payloads', async () => {
    const [node] = await start(1);
    const eve = await viewer(node);
    await run(node, 'stuck', 503);
    await run(node, 'failed', 409);
    await node.v1('POST /v1/topics/{name}/subscribe', { name: 't', url: `${target}/?SECRET` });
    for (const path of [
      'transactions',
      'transactions/stuck',
      'transactions/failed',
      'transactions/failed/explanation',
      'stuck',
      'overview',
      'topics',
    ]) {
      const response = await fetch(urlOf(node, `/v1/${path}`), { headers: eve });
      expect(response.status).toBe(200);
      expect(await response.text()).not.toContain('SECRET');
    }
    const name = 'GET /v1/transactions/{gid}';
    const asked = { gid: 'failed', payloads: true, reason: 'a complaint' };
    await expect(node.v1(name, asked, eve)).rejects.toMatchObject({ code: 'FORBIDDEN' });
    expect(await node.v1(name, { gid: 'failed', fromRow: 1 })).toMatchObject({
      data: null,
      rows: [{ payload: null, attempts: [{ answer: 'SECRET answer' }] }],
    });
    expect(await node.v1(name, asked)).toMatchObject({
      data: { headers: { key: 'SECRET' } },
      rows: [{ compensates: 1 }, { payload: { data: '"SECRET payload"' } }],
    });
    const { records } = await node.v1('GET /v1/audit', { action: 'payload.read' });
    expect(records).toMatchObject([{ subject: 'failed', reason: 'a complaint' }]);
  });

  it('shows what waits for a paused target, although it was never tried', async () => {
    const [node] = await start(1);
    await node.v1('POST /v1/targets/{target}/pause', { target, force: true });
    await node.submit(saga('g', 200));
    expect((await node.v1('GET /v1/stuck')).groups).toMatchObject([
      { target, errorKind: 'not_called', hold: 'paused', count: 1 },
    ]);
    expect(await node.v1('GET /v1/transactions/{gid}/explanation', { gid: 'g' })).toMatchObject({
      cause: 'paused',
    });
  });

  it('shows what waits behind an open circuit', async () => {
    const [node] = await start(1);
    const steps = [{ action: 'http://127.0.0.1:1/', compensate: '' }];
    let count = 0;
    await until(async () => {
      count += 1;
      await node.submit({ ...saga(`g${count}`, 200), steps });
      const { groups } = await node.v1('GET /v1/stuck');
      return groups.some(
        ({ errorKind, hold }) => errorKind === 'not_called' && hold === 'circuit_open',
      );
    });
    expect(await node.v1('GET /v1/stuck')).toMatchObject({ count });
  });

  it('sends events to 200 clients, 50 of one viewer, each until it leaves or its token is revoked', async () => {
    const [node] = await start(1);
    const asEve = await viewer(node);
    const eve = await listen(node, '', asEve);
    await Promise.all(Array.from({ length: 49 }, () => listen(node, '', asEve)));
    expect((await listen(node, '', asEve)).response.statusCode).toBe(503);
    const others = await Promise.all(Array.from({ length: 150 }, () => listen(node)));
    expect((await listen(node)).response.statusCode).toBe(503);
    others[0]?.response.destroy();
    await until(async () => (await listen(node)).response.statusCode === 200);
    expect(eve.response.complete).toBe(false);
    await node.v1('POST /v1/tokens/{name}/revoke', { name: 'eve' });
    await until(async () => eve.response.complete);
  });

  it('says that a call may wait for the limits of its target', async () => {
    const [{ v1, submit }] = await start(1);
    await v1('POST /v1/targets/{target}/limits', { target, callsPerSecond: 0.01, force: true });
    for (const gid of ['first', 'second']) {
      await submit({
        gid,
        trans_type: 'saga',
        steps: [{ action: `${target}/200` }],
        payloads: ['{}'],
      });
    }
    const { sentence } = await v1('GET /v1/transactions/{gid}/explanation', { gid: 'second' });
    expect(timeless(sentence, { TARGET: target })).toMatchInlineSnapshot(
      `"The saga waits for action 01 at TARGET, which has been queued for SPAN because of an operator's rate limit; it continues when its turn comes ("assent target show")."`,
    );
  });

  it('changes topics, but not in a dry run', async () => {
    const [{ v1 }] = await start(1);
    const given = { name: 'a/b', url: target };
    const subscribe = 'POST /v1/topics/{name}/subscribe';
    await v1(subscribe, { ...given, dryRun: true });
    expect(await v1(subscribe, given)).toMatchObject({ subscribersBefore: 0, subscribersAfter: 1 });
    await expect(v1(subscribe, given)).rejects.toMatchObject({ status: 422 });
    await expect(v1(subscribe, { ...given, url: 'http://', dryRun: true })).rejects.toMatchObject({
      status: 400,
    });
    await v1('POST /v1/topics/{name}/unsubscribe', given);
    expect((await v1('GET /v1/topics')).topics).toMatchObject([{ name: 'a/b', subscribers: [] }]);
    await v1('DELETE /v1/topics/{name}', { name: 'a/b' });
    await expect(v1('GET /v1/topics/{name}', { name: 'a/b' })).rejects.toMatchObject({
      status: 404,
    });
  });

  it('refuses a DELETE whose dry run is in the body, where it would not be read', async () => {
    const [node] = await start(1);
    await node.v1('POST /v1/topics/{name}/subscribe', { name: 't', url: target });
    const { status } = await fetch(urlOf(node, '/v1/topics/t'), {
      method: 'DELETE',
      headers: { 'content-type': 'application/json' },
      body: '{"dryRun":true}',
    });
    expect((await node.v1('GET /v1/topics')).topics).toHaveLength(1);
    expect(status).toBe(400);
  });

  it('refuses a filter that would miss transactions without a word', async () => {
    const [node] = await start(1);
    const statusOf = async (query: string) => (await node.get(`/v1/transactions?${query}`)).status;
    expect(await statusOf('statuses=submitted&statuses=aborting')).toBe(400);
    expect(await statusOf('target=bank')).toBe(404);
    await expect(
      node.v1('POST /v1/jobs', { action: 'abort', target: `${target}/debit` }),
    ).rejects.toMatchObject({ status: 400 });
  });

  it('audits the beginning and the end of backups and of changes of the cluster', async () => {
    const [node] = await start(1);
    await node.v1('POST /v1/members/{id}/promote', { id: 1, reason: 'why' });
    await expect(node.v1('DELETE /v1/members/{id}', { id: 7 })).rejects.toMatchObject({
      status: 404,
    });
    await node.get('/v1/backup?reason=nightly');
    await until(async () => (await node.v1('GET /v1/audit')).last === 6);
    expect((await node.v1('GET /v1/audit', { order: 'oldest' })).records).toMatchObject([
      { action: 'member.promote', outcome: 'begun', reason: 'why', before: { voters: [1] } },
      { action: 'member.promote', outcome: 'done', after: { voters: [1] } },
      { action: 'member.remove', outcome: 'begun', subject: '7' },
      { action: 'member.remove', outcome: 'failed', after: { code: 'NO_SUCH_MEMBER' } },
      { action: 'backup.save', outcome: 'begun', reason: 'nightly' },
      { action: 'backup.save', outcome: 'done' },
    ]);
  });

  it('answers as the contract says, and names the right methods for a wrong one', async () => {
    const [node] = await start(1);
    for (const name of [
      'GET /v1/node',
      'GET /v1/members',
      'GET /v1/quarantine',
      'GET /v1/openapi.json',
    ] as const)
      await node.v1(name);
    await expect(node.v1('GET /v1/transactions', { cursor: 'x' })).rejects.toMatchObject({
      status: 400,
    });
    const { status, headers } = await fetch(urlOf(node, '/v1/topics/t'), { method: 'PUT' });
    expect([status, headers.get('allow')]).toEqual([405, 'GET, DELETE']);
    expect((await node.get('/v1/nothing')).status).toBe(404);
  });
});
