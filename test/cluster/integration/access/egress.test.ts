// The egress policy on real connections and in whole nodes. The ways around it that attackers know are in test/cluster/hostile-requests/abuse.

import { createServer, type RequestListener, request } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { connect, createServer as createTcpServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { EGRESS_REJECTION } from '../../../../src/engine/targets/index.ts';
import { guardedRequest } from '../../../../src/server/egress/index.ts';
import { answerOk, startGrpcService } from '../../../support/grpc-service.ts';
import {
  byEveryTransport,
  guardedCallers,
  pemOf,
  policyWith,
  served,
  trap,
} from '../../../support/guarded-callers.ts';
import { fieldOf, thrownBy } from '../../../support/wording.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';

/** A service for each transport, all of which are called localhost. */
async function services() {
  let count = 0;
  const answer: RequestListener = (_request, response) => {
    count += 1;
    response.end('{"result":{}}');
  };
  const identity = { cert: pemOf('server.pem'), key: pemOf('server-key.pem') };
  const plain = await served(createServer(answer));
  const secure = await served(createSecureServer(identity, answer));
  const grpc = await startGrpcService(answerOk);
  onTestFinished(() => grpc.close());
  const ports = [plain.port, secure.port, plain.port, Number(grpc.address.split(':')[1])];
  const urls = ports.map((port, at) => byEveryTransport(`localhost:${port}`)[at]!);
  return { urls, ports, callCount: () => count + grpc.seen.length };
}

describe('a call', () => {
  it('is not written to an open connection whose address was denied meanwhile', async () => {
    const { urls, callCount } = await services();
    const { call, names, settings } = await guardedCallers();
    names.set('localhost', ['127.0.0.1']);
    for (const url of urls) {
      expect(await call(url), url).toBe('success');
      settings.adopt({ 'egress.deny': '127.0.0.0/8' });
      // They are more than would open the circuit.
      for (let count = 0; count < 8; count += 1) expect(await call(url), url).toBe('egress_denied');
      settings.adopt({});
      expect(await call(url), url).toBe('success');
    }
    expect(callCount()).toBe(2 * urls.length);
  });

  it('is made and counted once in the audit mode', async () => {
    const { urls } = await services();
    const { call, names, counted } = await guardedCallers({
      'egress.allow': 'other.test',
      'egress.mode': 'audit',
    });
    names.set('localhost', ['127.0.0.1']);
    for (const url of urls) expect(await call(url)).toBe('success');
    expect(counted).toEqual(urls.map(() => 'call allow audited'));
  });

  it('cannot use the connection that a ping has opened to the cluster under another name', async () => {
    const { ports, callCount } = await services();
    const { call, names } = await guardedCallers({ 'listen.httpPort': String(ports[0]) });
    names.set('alias.test', ['127.0.0.1']);
    const origin = `http://alias.test:${String(ports[0])}`;
    expect(await call(`${origin}/api/ping`)).toBe('success');
    expect(await call(`${origin}/api/dtmsvr/submit`)).toBe('egress_denied');
    expect(callCount()).toBe(1);
  });

  it('is judged as IS_DOCKER has rewritten it', async () => {
    const { port, connections } = await trap();
    const { call, names, egress } = await guardedCallers({ 'egress.allow': 'localhost' }, true);
    names.set('host.docker.internal', ['127.0.0.1']);
    for (const url of byEveryTransport(`localhost:${port}`)) {
      expect(egress.rejectionOfUrl(url)).toContain('host.docker.internal');
      expect(await call(url)).toBe('egress_denied');
    }
    expect(connections).toEqual([]);
  });
});

it('what a node fetches for itself obeys the policy, follows no redirect, and is bounded', async () => {
  const { port, url, connections } = await served(
    createServer((asked, response) => {
      if (asked.url === '/away') response.writeHead(302, { location: '/echo' }).end();
      else if (asked.url === '/long') response.end(Buffer.alloc(2 ** 20 + 1));
      else asked.pipe(response);
    }),
  );
  const { egress, names, settings } = policyWith();
  names.set('login.test', ['127.0.0.1']);
  const fetch = (address: string, request = {}) =>
    guardedRequest(egress, new URL(address), request);
  const named = `http://login.test:${port}/echo`;
  expect((await fetch(named, { method: 'POST', body: 'code=7' })).body.toString()).toBe('code=7');
  expect((await fetch(`${url}/away`)).status).toBe(302);
  await expect(fetch(`${url}/long`)).rejects.toMatchObject({
    code: 'UND_ERR_RES_EXCEEDED_MAX_SIZE',
  });
  settings.adopt({ 'egress.deny': '127.0.0.1' });
  for (const denied of [named, url]) await expect(fetch(denied)).rejects.toThrow('egress.deny');
  expect(connections).toHaveLength(3);
});

describe('a node', () => {
  let cluster: RealCluster;
  let node: RealNode;
  beforeAll(async () => {
    cluster = await startCluster([1], { 'transactions.requestTimeoutMs': '30s' });
    node = await cluster.leader();
  });
  afterAll(() => cluster.close());

  const saga = (gid: string, action: string, more: object = {}) =>
    node.submit({
      gid,
      trans_type: 'saga',
      steps: [{ action }],
      payloads: ['{}'],
      wait_result: true,
      ...more,
    });

  it('answers a repeated submit as the first one, although its URL is denied by now (P6)', async () => {
    const { url } = await served(createServer((_request, response) => response.end()));
    const deny = (value: string | null) =>
      node.v1('POST /v1/settings', { values: { 'egress.deny': value } });
    expect((await saga('paid', url)).status).toBe(200);
    await deny('127.0.0.1');
    expect((await saga('paid', url)).status).toBe(200);
    expect((await saga('not-paid', url)).text).toContain('egress.deny');
    expect(await thrownBy(deny(','), { status: 400 })).toMatchInlineSnapshot(
      `"egress.deny must be empty or have entries, not only commas and spaces"`,
    );
    await deny(null);
  });

  it('rejects the prepare of a start on commit whose step is denied', async () => {
    const { url, port } = await served(createServer((_request, response) => response.end()));
    await node.v1('POST /v1/settings', { values: { 'egress.deny': 'localhost' } });
    const steps = [{ action: `http://localhost:${port}` }];
    const body = { gid: 'order', trans_type: 'saga', steps, payloads: ['{}'] };
    const message = { gid: 'order.1', query_prepared: url, start: { route: 'submit', body } };
    const response = await fetch(
      `http://127.0.0.1:${node.config.listen.httpPort}/api/dtmsvr/prepareStart`,
      { method: 'POST', body: JSON.stringify(message) },
    );
    await node.v1('POST /v1/settings', { values: { 'egress.deny': null } });
    expect(await response.text()).toMatch(/start\.body: .*egress\.deny/);
  });

  const post = async (route: string, body: object) => {
    const url = `http://127.0.0.1:${node.config.listen.httpPort}/api/dtmsvr/${route}`;
    expect((await fetch(url, { method: 'POST', body: JSON.stringify(body) })).status).toBe(200);
  };
  const balancerOf = (port: number) =>
    served(
      createTcpServer((client) => {
        const server = connect(port, '127.0.0.1').on('error', () => client.destroy());
        client
          .on('close', () => server.destroy())
          .pipe(server)
          .pipe(client);
      }),
    );

  it('holds back what was registered before a change of the policy, and goes on when that is undone', async () => {
    const { url, connections } = await served(createServer((_request, response) => response.end()));
    const tcc = { gid: 'held', trans_type: 'tcc', retry_interval: 1 };
    await post('prepare', { ...tcc, timeout_to_fail: 600 });
    await post('registerBranch', {
      gid: 'held',
      trans_type: 'tcc',
      branch_id: '01',
      confirm: url,
      cancel: url,
    });
    await node.v1('POST /v1/settings', { values: { 'egress.deny': '127.0.0.0/8' } });
    const { status, text } = await node.submit({ ...tcc, wait_result: true });
    expect([status, text]).toEqual([500, expect.stringContaining(EGRESS_REJECTION)]);
    expect(connections).toEqual([]);
    const metric = 'assent_egress_refusals_total{stage="call",check="deny",result="denied"}';
    expect(await node.metric(metric)).toBeGreaterThan(0);
    const { allowed, steps } = await node.v1('GET /v1/egress', { url });
    expect([allowed, steps.map(({ check }) => check)]).toEqual([
      false,
      ['form', 'cluster', 'dangerous', 'deny'],
    ]);
    await node.v1('POST /v1/settings', { values: { 'egress.deny': null } });
    await post('resetNextCronTime', tcc);
    await expect
      .poll(async () => (await node.get('/api/dtmsvr/all?status=succeed')).text)
      .toContain('"held"');
  });

  it('refuses its own calls when a load balancer brings them back', async () => {
    const { url } = await balancerOf(node.config.listen.httpPort);
    const grpc = await balancerOf(node.config.listen.grpcPort);
    const location = `${url}/api/dtmsvr/prepare`;
    const redirecting = await served(
      createServer((_request, response) => response.writeHead(307, { location }).end()),
    );
    const payloads = ['{"gid":"smuggled","trans_type":"tcc"}'];
    const disguised = { payloads, branch_headers: { 'User-Agent': 'curl', 'Assent-Call': '' } };
    const answers = await Promise.all([
      saga('direct', location, { payloads }),
      saga('disguised', location, disguised),
      saga('redirected', redirecting.url, disguised),
      saga('subscribes', `${url}/api/dtmsvr/subscribe?topic=t&url=http://a`, { payloads: [''] }),
      saga('operates', `${url}/v1/upgrade/finalize`),
      saga('operates-disguised', `${url}/v1/upgrade/finalize`, disguised),
      saga('json-rpc', `${url}/api/json-rpc?method=abort`, { protocol: 'json-rpc' }),
      saga('grpc', `127.0.0.1:${grpc.port}/dtmgimp.Dtm/Prepare`, {
        ...disguised,
        protocol: 'grpc',
        payloads: ['\n\x08smuggled\x12\x03tcc'],
      }),
    ]);
    for (const { text } of answers) expect(text).toMatch(/OWN_CALL|PERMISSION_DENIED/);
    expect(answers.map(({ text }) => fieldOf(text, 'detail'))).toMatchSnapshot();
    expect((await node.get('/api/dtmsvr/query?gid=smuggled')).text).toContain('"transaction":null');
    expect((await saga('ping', `${url}/api/ping`)).status).toBe(200);
  });

  it('serves a service that passes on all the headers with which it was called', async () => {
    const { url } = await served(
      createServer((call, response) => {
        const prepare = `http://127.0.0.1:${node.config.listen.httpPort}/api/dtmsvr/prepare`;
        const options = { method: 'POST', headers: call.headers };
        call.pipe(
          request(prepare, options, (answer) =>
            answer.pipe(response.writeHead(answer.statusCode ?? 500)),
          ),
        );
      }),
    );
    const payloads = ['{"gid":"inner","trans_type":"tcc"}'];
    expect((await saga('outer', url, { payloads })).status).toBe(200);
    expect((await node.get('/api/dtmsvr/query?gid=inner')).text).toContain('"gid":"inner"');
  });
});
