// Changes of the members, with whole nodes in this process and through their routes.

import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { FRAME, makeFrame } from '../../../../src/server/peer/frames.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { thrownBy } from '../../../support/wording.ts';
import {
  type RealCluster,
  type RealNode,
  startCluster,
  until,
} from '../../../unit/server/real-nodes.ts';

let cluster: RealCluster;
afterEach(() => cluster.close());

const JOIN = { 'cluster.join': 'true' };

async function ask(node: RealNode, request: string, body?: object) {
  const [method = '', path = ''] = request.split(' ');
  const url = `http://127.0.0.1:${node.config.listen.httpPort}${path}`;
  const response = await fetch(url, { method, body: body ? JSON.stringify(body) : null });
  return { status: response.status, ...((await response.json()) as object) };
}

const addressOf = (node: RealNode) => ({ address: `127.0.0.1:${node.config.listen.peerPort}` });
const isReady = (node: RealNode) => until(async () => (await node.get('/readyz')).status === 200);
const saying = (text: string): unknown => expect.stringContaining(text);

function saga(gid: string, action = '', more: object = {}): object {
  const steps = [{ action, compensate: '' }];
  return { gid, trans_type: 'saga', steps, payloads: ['{}'], wait_result: true, ...more };
}

async function three(): Promise<readonly [RealNode, RealNode, RealNode]> {
  cluster = await startCluster([1, 2, 3]);
  const leader = await cluster.leader();
  const [one, other] = cluster.nodes.filter((node) => node !== leader);
  return [leader, one!, other!];
}

const refusalOf = (former: RealNode): Promise<string> =>
  thrownBy(
    cluster.startAnother({}, former),
    { code: 'DATA_REFUSED' },
    { DATA: former.config.node.dataDir },
  );

async function single(): Promise<RealNode> {
  cluster = await startCluster([1]);
  return cluster.leader();
}

describe('a node that has lost its data', () => {
  it('is not taken for the one it was, and comes back with one request, under a new id', async () => {
    const [leader, follower, lost] = await three();
    await leader.submit(saga('before'));
    await lost.node.stop();
    rmSync(lost.config.node.dataDir, { recursive: true });
    const empty = await cluster.startAnother(JOIN, lost);
    expect(await ask(follower, 'POST /v1/members', addressOf(empty))).toMatchObject({
      status: 422,
      message: saying(`/v1/members/${lost.id}/replace`),
    });
    expect(await ask(follower, `DELETE /v1/members/${follower.id}`)).toMatchObject({
      code: 'CHANGE_UNSAFE',
      tolerance: { before: 0, after: -1 },
    });
    expect(await ask(empty, 'GET /v1/node')).toMatchObject({ nodeId: 0, phase: 'waiting' });
    const done = { status: 200, id: 4, voters: [leader.id, follower.id, 4].sort() };
    const replace = `POST /v1/members/${lost.id}/replace`;
    expect(await ask(follower, replace)).toMatchObject(done);
    expect(await ask(leader, replace, addressOf(empty))).toMatchObject(done);
    expect((await empty.get('/api/dtmsvr/query?gid=before')).text).toContain('"succeed"');
    expect(readdirSync(empty.config.node.dataDir)).not.toContain('birth');
    await empty.node.stop();
    const again = await cluster.startAnother({}, empty);
    await isReady(again);
    expect(again.id).toBe(4);
  });

  it('does not wait on what is left of a directory', async () => {
    await single();
    const waiting = await cluster.startAnother(JOIN);
    await waiting.node.stop();
    writeFileSync(join(waiting.config.node.dataDir, 'state-0'), '');
    expect(await refusalOf(waiting)).toMatchInlineSnapshot(
      `"DATA is neither formatted nor empty (it holds state-0); only a node with an empty directory can join a cluster"`,
    );
  });
});

describe('a removed node', () => {
  it('answers the request that removes it although it is the only voter, stops, and never starts again', async () => {
    const first = await single();
    const second = await cluster.startAnother(JOIN);
    expect(await ask(first, 'POST /v1/members/1/replace', addressOf(second))).toMatchObject({
      voters: [2],
      leaderId: 2,
    });
    await first.removed;
    expect(await refusalOf(first)).toMatchInlineSnapshot(
      `"this node was removed from the cluster, in which it was node 1. To use its machine again, empty DATA, start it with cluster.join, and add it as a new member"`,
    );
    expect((await second.submit(saga('after'))).status).toBe(200);
  });

  it('that was away is told so when it returns', async () => {
    const voter = await single();
    const learner = await cluster.startAnother(JOIN);
    await ask(voter, 'POST /v1/members', { ...addressOf(learner), learner: true });
    await isReady(learner);
    await learner.node.stop();
    expect(await ask(voter, 'POST /v1/members/2/promote', { timeoutMs: 100 })).toMatchObject({
      code: 'CHANGE_UNFINISHED',
    });
    expect(await ask(voter, 'DELETE /v1/members/2')).toMatchObject({ voters: [1], learners: [] });
    await (await cluster.startAnother({}, learner)).removed;
  });
});

describe('a stranger at the address of a member', () => {
  it('cannot stop a cluster that works by saying that its nodes were removed', async () => {
    cluster = await startCluster([1], { 'raft.electionTimeoutMs': '400' });
    const voter = await cluster.leader();
    const learner = await cluster.startAnother(JOIN);
    await ask(voter, 'POST /v1/members', { ...addressOf(learner), learner: true });
    await isReady(learner);
    const alias = { address: `localhost:${learner.config.listen.peerPort}` };
    expect(await ask(voter, 'POST /v1/members/1/address', alias)).toMatchObject({ status: 422 });
    await learner.node.stop();
    let lieCount = 0;
    const liar = createServer((socket) => {
      lieCount += 1;
      socket.on('error', () => undefined).resume();
      socket.end(makeFrame(FRAME.reject, Buffer.from('{"code":"removed"}')));
    }).listen(learner.config.listen.peerPort, '127.0.0.1');
    // So many attempts take longer than the node doubts.
    await until(async () => lieCount > 80).finally(() => liar.close());
    expect((await voter.submit(saga('still'))).status).toBe(200);
    expect(readdirSync(voter.config.node.dataDir)).not.toContain('removed');
  });
});

describe('a wrong address of the leader', () => {
  it('can be corrected for a new node, which gets no entries before', async () => {
    const first = await single();
    await first.node.stop();
    const [port] = await freePorts(1);
    const moved = await cluster.startAnother({ 'listen.peerPort': String(port) }, first);
    const second = await cluster.startAnother(JOIN);
    const adding = ask(moved, 'POST /v1/members', addressOf(second));
    await until(async () => (await second.metric('assent_raft_has_leader')) === 1);
    await ask(moved, 'POST /v1/members/1/address', addressOf(moved));
    expect(await adding).toMatchObject({ voters: [1, 2] });
  });
});

describe('a node that was away', () => {
  it('follows a leader that it has never heard of, and is reached at its new address', async () => {
    const first = await single();
    const away = await cluster.startAnother(JOIN);
    await ask(first, 'POST /v1/members', { ...addressOf(away), learner: true });
    await isReady(away);
    await away.node.stop();
    const unknown = await cluster.startAnother(JOIN);
    await ask(first, 'POST /v1/members/1/replace', addressOf(unknown));
    await first.removed;
    const [port] = await freePorts(1);
    const moved = await cluster.startAnother({ 'listen.peerPort': String(port) }, away);
    expect((await ask(unknown, 'POST /v1/members/2/address', addressOf(moved))).status).toBe(200);
    await isReady(moved);
    expect(await ask(moved, 'GET /v1/members')).toMatchObject({
      leaderId: 3,
      members: [
        { id: 2, role: 'learner', ...addressOf(moved) },
        { id: 3, role: 'voter', ...addressOf(unknown) },
      ],
    });
  });
});

describe('a preferred zone', () => {
  it('gets the leader, which an operator can take away, and a stopping node is passed over', async () => {
    const [leader, follower, former] = await three();
    await former.node.stop();
    const settings = { 'node.zone': 'east', 'shutdown.drainDelayMs': '5s' };
    const east = await cluster.startAnother(settings, former);
    const says = (text: string) =>
      until(async () => (await follower.get('/v1/members')).text.includes(text), 60_000);
    const values = { 'cluster.preferredLeaderZone': 'east' };
    expect((await ask(follower, 'POST /v1/settings', { values })).status).toBe(200);
    await says('"leaderPreference":{"zone":"east"}');
    const leaderLoad = {
      utilization: expect.any(Number) as unknown,
      queueDelayMs: 0,
      isShedding: false,
    };
    expect(await ask(follower, 'GET /v1/membership')).toMatchObject({ leaderLoad });
    expect(await ask(follower, 'GET /v1/members')).toMatchObject({
      leaderId: east.id,
      leaderLoad,
      members: expect.arrayContaining([
        expect.objectContaining({ id: east.id, zone: 'east' }),
      ]) as unknown,
    });
    await ask(follower, 'POST /v1/raft/transfer-leader', { to: leader.id });
    await says('an operator has chosen this leader');
    await Promise.all([east.node.stop(), says(`node ${east.id} is stopping`)]);
  });
});

describe('the routes that change the cluster', () => {
  it('do not overlook the header of a proxy behind many others', async () => {
    const { config } = await single();
    const padding = Array.from({ length: 110 }, (_, at) => [`a${at}`, '1']);
    const url = `http://127.0.0.1:${config.listen.httpPort}/v1/upgrade/finalize`;
    const headers = [...padding, ['x-forwarded-for', '10.0.0.1']];
    // Newer versions of Node refuse so many headers themselves.
    expect([401, 431]).toContain((await fetch(url, { method: 'POST', headers })).status);
  });

  it('say what is wrong with a request, and change nothing', async () => {
    const node = await single();
    const cases = [
      ['POST /v1/members', {}, 400, 'address is missing'],
      ['POST /v1/members', { address: '0.0.0.0:5' }, 400, 'address must be the host:port'],
      ['POST /v1/members', { address: 'a:1', lerner: true }, 400, 'takes address, learner'],
      ['POST /v1/members', { address: 'a:1', learner: 1 }, 400, 'learner must be true or false'],
      ['POST /v1/members', [], 400, 'a JSON object'],
      ['POST /v1/members', { address: '127.0.0.1:1' }, 422, 'nobody listens there'],
      ['POST /v1/members/1/replace', {}, 422, 'has data already'],
      ['POST /v1/members/1/address', { address: '127.0.0.1:1' }, 422, 'node 1 runs, but'],
      [
        'POST /v1/members',
        { address: `127.0.0.1:${node.config.listen.httpPort}` },
        422,
        'for HTTP',
      ],
      ['POST /v1/members/7/replace', {}, 404, 'the members are 1'],
      ['POST /v1/members/one/promote', {}, 400, 'id must be a number'],
      ['DELETE /v1/members/1?acceptNoTolerance=true', undefined, 422, 'no voter left'],
      ['POST /v1/raft/transfer-leader', {}, 422, 'the only voter'],
      ['POST /v1/raft/transfer-leader', { timeoutMs: 0 }, 400, 'timeoutMs must be'],
    ] as const;
    for (const [request, body, status, text] of cases) {
      expect(await ask(node, request, body)).toMatchObject({ status, message: saying(text) });
    }
    expect(await ask(node, 'GET /v1/node')).toMatchObject({ voters: [1], learners: [] });
  });
});
