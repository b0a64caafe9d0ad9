// What a client on another machine can make a whole node do. A trusted proxy on loopback names that client.

import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { EGRESS_REJECTION } from '../../../../src/engine/targets/index.ts';
import { served, trap } from '../../../support/guarded-callers.ts';
import { fieldOf } from '../../../support/wording.ts';
import { type RealCluster, startCluster } from '../../../unit/server/real-nodes.ts';

const LISTED = '10.8.1.1';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await startCluster([1], {
    'security.trustedProxies': '127.0.0.1',
    'security.trustedNetworks': '10.8.0.0/16',
  });
});
afterAll(() => cluster.close());

async function send(from: string | undefined, route: string, body?: object) {
  const port = cluster.nodes[0]!.config.listen.httpPort;
  const response = await fetch(`http://127.0.0.1:${port}/api/dtmsvr/${route}`, {
    headers: from === undefined ? {} : { 'x-forwarded-for': from },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  return { status: response.status, text: await response.text() };
}

const saga = (gid: string, action: string) => ({
  gid,
  trans_type: 'saga',
  wait_result: true,
  steps: [{ action, compensate: '' }],
  payloads: ['{}'],
});

it('a stranger is told both remedies, and never FAILURE', async () => {
  const { status, text } = await send('10.9.1.1', 'submit', saga('stranger', ''));
  expect(status).toBe(401);
  expect(fieldOf(text, 'message')).toMatchInlineSnapshot(
    `"this request has no credentials, and comes from 10.9.1.1. Send a token, or add that address to security.trustedNetworks on every node"`,
  );
  expect(text).toContain('10.9.1.1');
  expect(text).toContain('security.trustedNetworks');
  expect(text).not.toContain('FAILURE');
  expect((await send(undefined, 'query?gid=stranger')).text).toContain('"transaction":null');
});

it('a listed client runs transactions, but cannot list or stop them', async () => {
  expect((await send(LISTED, 'submit', saga('listed', ''))).status).toBe(200);
  expect((await send(LISTED, 'all')).status).toBe(401);
  expect((await send(LISTED, 'forceStop', { gid: 'listed' })).status).toBe(401);
});

it('a listed client cannot name a loopback service', async () => {
  const { url, connections } = await trap();
  const tcc = { gid: 'tcc', trans_type: 'tcc' };
  await send(LISTED, 'prepare', tcc);
  const answers = [
    await send(LISTED, 'submit', saga('direct', url)),
    await send(LISTED, 'registerBranch', { ...tcc, branch_id: '01', confirm: url, cancel: url }),
    await send(LISTED, 'prepare', { ...saga('msg', ''), trans_type: 'msg', query_prepared: url }),
    await send(LISTED, `subscribe?topic=t&url=${url}`),
  ];
  expect(answers.map(({ text }) => fieldOf(text, 'message'))).toMatchInlineSnapshot(`
    [
      "steps[0].action is refused by the egress policy: 127.0.0.1:PORT is loopback, which is closed to a client on another machine unless egress.allow names it",
      "confirm is refused by the egress policy: 127.0.0.1:PORT is loopback, which is closed to a client on another machine unless egress.allow names it",
      "query_prepared is refused by the egress policy: 127.0.0.1:PORT is loopback, which is closed to a client on another machine unless egress.allow names it",
      "url is refused by the egress policy: 127.0.0.1:PORT is loopback, which is closed to a client on another machine unless egress.allow names it",
    ]
  `);
  expect(connections).toEqual([]);
});

it("a listed client's start on commit is checked again when it calls", async () => {
  let calls = 0;
  const service = createServer((_call, reply) => reply.end(String(++calls)));
  const { url, port } = await served(service);
  const allow = (value: string | null) =>
    cluster.nodes[0]!.v1('POST /v1/settings', { values: { 'egress.allow': value } });
  await allow(`127.0.0.1:${port}`);
  const start = { route: 'submit', body: { ...saga('started', url), wait_result: undefined } };
  const prepared = await send(LISTED, 'prepareStart', { gid: 'start', query_prepared: url, start });
  await allow(null);
  expect(prepared.status).toBe(200);
  await send(LISTED, 'submit', { gid: 'start', trans_type: 'msg', wait_result: true });
  await expect
    .poll(async () => (await send(undefined, 'query?gid=started')).text)
    .toContain(EGRESS_REJECTION);
  expect(calls).toBe(0);
});

it("a local client's saga calls loopback, unless a listed client adds the call", async () => {
  const { url, connections } = await served(createServer((_call, response) => response.end()));
  expect((await send(undefined, 'submit', saga('local', url))).status).toBe(200);
  expect(connections).toHaveLength(1);
  const tcc = { gid: 'shared', trans_type: 'tcc' };
  await send(undefined, 'prepare', tcc);
  const branch = { ...tcc, branch_id: '01', confirm: url, cancel: url };
  expect((await send(LISTED, 'registerBranch', branch)).status).not.toBe(200);
});

it('egress.allow opens the loopback service that it names, and the call checks that again', async () => {
  const { url, port, connections } = await served(createServer((_call, reply) => reply.end()));
  const [node] = cluster.nodes;
  await node!.v1('POST /v1/settings', { values: { 'egress.allow': `127.0.0.1:${port}` } });
  const tcc = { gid: 'later', trans_type: 'tcc' };
  await send(LISTED, 'prepare', tcc);
  const branch = { ...tcc, branch_id: '01', confirm: url, cancel: url };
  expect((await send(LISTED, 'registerBranch', branch)).status).toBe(200);
  await node!.v1('POST /v1/settings', { values: { 'egress.allow': null } });
  const { text } = await send(LISTED, 'submit', { ...tcc, wait_result: true });
  expect(text).toContain(EGRESS_REJECTION);
  expect(connections).toEqual([]);
});
