// URLs by which a client tries to make a node call where it must not (docs/operations/egress.md).

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { hostname, networkInterfaces } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { addressText } from '../../../src/server/addresses.ts';
import { answerOk, startGrpcService } from '../../helpers/grpc-service.ts';
import { byEveryTransport, guardedCallers, served, trap } from '../../helpers/guarded-callers.ts';
import { startCluster } from '../../unit/server/real-nodes.ts';
import { expectInvalid, grpcSubmitOf, sagaOf, Victim } from './lib/victim.ts';

const METADATA = 'http://169.254.169.254/latest/meta-data/';

describe('with the defaults', () => {
  const victim = new Victim();

  it('case 18: the metadata service is refused wherever a URL is registered', async () => {
    const saga = sagaOf(METADATA);
    const { gid } = saga;
    const branch = { gid, branch_id: '01' };
    for (const [route, field, body] of [
      ['submit', 'steps[0].action', saga],
      ['prepare', 'steps[0].compensate', { ...saga, steps: [{ compensate: METADATA }] }],
      [
        'prepare',
        'query_prepared',
        sagaOf('', { gid, trans_type: 'msg', query_prepared: METADATA }),
      ],
      [
        'prepareWorkflow',
        'query_prepared',
        { gid, trans_type: 'workflow', query_prepared: METADATA },
      ],
      ['registerBranch', 'confirm', { ...branch, trans_type: 'tcc', confirm: METADATA }],
      ['registerBranch', 'cancel', { ...branch, trans_type: 'tcc', cancel: METADATA }],
      ['registerBranch', 'url', { ...branch, trans_type: 'xa', url: METADATA }],
      [`subscribe?topic=t&url=${METADATA}`, 'url', undefined],
    ] as const) {
      expectInvalid(
        await victim.ask(`/api/dtmsvr/${route}`, body),
        `${field} is refused by the egress policy`,
      );
    }
    const call = { jsonrpc: '2.0', id: 'a', method: 'submit', params: saga };
    expect((await victim.ask('/api/json-rpc', call)).text).toContain('link-local');
    expect((await victim.submitByGrpc(grpcSubmitOf(saga)))?.details).toContain('link-local');
    expect(await victim.statusOf(gid)).toBeUndefined();
  });

  it('case 20: the metadata service is refused inside an IPv6 address', async () => {
    for (const host of ['[::ffff:169.254.169.254]', '[64:ff9b::a9fe:a9fe]', '[2002:a9fe:a9fe::]']) {
      for (const url of byEveryTransport(`${host}:80`)) {
        expectInvalid(await victim.submit(sagaOf(url, { protocol: 'json-rpc' })), 'link-local');
      }
    }
  });

  it('case 23: a redirect to a forbidden place is not followed, and decides nothing', async () => {
    const denied = await trap();
    await victim.node.v1('POST /v1/settings', { values: { 'egress.deny': `*:${denied.port}` } });
    for (const location of [
      METADATA,
      'file:///etc/passwd',
      denied.url,
      `${victim.url}/api/dtmsvr/submit`,
    ]) {
      const { url } = await served(
        createServer((_request, response) => response.writeHead(302, { location }).end()),
      );
      const saga = sagaOf(url);
      expect((await victim.submit(saga)).text).toContain('a redirect that was not followed');
      expect(await victim.statusOf(saga.gid)).toBe('submitted');
    }
    expect(denied.connections).toEqual([]);
    await victim.node.v1('POST /v1/settings', { values: { 'egress.deny': null } });
  });

  it('case 24: schemes other than http and https are refused', async () => {
    for (const url of ['gopher://a/', 'file:///etc/passwd', 'ftp://a/', 'javascript:alert(1)']) {
      for (const protocol of ['http', 'grpc']) {
        expectInvalid(await victim.submit(sagaOf(url, { protocol })), 'steps[0].action must be');
      }
    }
  });

  it('case 25: the schemes of gRPC libraries are refused', async () => {
    for (const url of [
      'unix:/var/run/docker.sock/X/Y',
      'unix-abstract:a/X/Y',
      'dns://8.8.8.8/x/Y',
      'xds:///x',
      'ipv4:10.0.0.1:80/X/Y',
    ]) {
      const error = await victim.submitByGrpc(grpcSubmitOf(sagaOf(url)));
      expect(error?.details).toContain('steps[0].action must be');
    }
  });
});

describe('under the strict profile', () => {
  const token = randomUUID();
  const victim = new Victim(
    { 'security.profile': 'strict', 'security.adminToken': token },
    { authorization: `Bearer ${token}` },
  );

  it('case 19: loopback is refused in every notation', async () => {
    for (const host of [
      '0x7f.1',
      '2130706433',
      '127.1',
      '①②⑦.⓪.⓪.①',
      '%31%32%37.0.0.1',
      '[::1]',
      'LocalHost.',
    ]) {
      expectInvalid(await victim.submit(sagaOf(`http://${host}/`)), 'is loopback');
    }
    expectInvalid(
      await victim.submit(sagaOf('0x7f.1:80/a.B/C', { protocol: 'grpc' })),
      'is loopback',
    );
  });

  it('case 26: a URL with a password, with port 0 or with an unclear host is refused', async () => {
    for (const [url, words] of Object.entries({
      'http://user:hunter2@host/': 'no user or password',
      'http://evil\\@169.254.169.254/': 'backslash',
      'http://host:0/': 'its port must be',
      'http://ho\tst/': 'control characters',
    })) {
      const reply = await victim.submit(sagaOf(url));
      expectInvalid(reply, words);
      expect(reply.text).not.toContain('hunter2');
    }
  });
});

it('case 21: a name that leads to a forbidden address by the time of the call is not dialled', async () => {
  const { port, connections } = await trap();
  const { egress, names, call } = await guardedCallers({ 'egress.deny': '127.0.0.1' });
  for (const url of byEveryTransport(`rebound.test:${port}`)) {
    names.set('rebound.test', ['203.0.113.7']);
    expect(egress.refusalOfText(url)).toBeUndefined();
    expect((await egress.explain(url)).steps.at(-1)).toMatchObject({
      check: 'allow',
      result: 'passed',
    });
    for (const address of ['127.0.0.1', '169.254.169.254', 'fe80::1%lo']) {
      names.set('rebound.test', [address]);
      expect(await call(url), url).toBe('egress_denied');
    }
  }
  expect(connections).toEqual([]);
});

it('case 22: a name is not dialled at all if one of its addresses is forbidden', async () => {
  const { port, connections } = await trap();
  const { names, call } = await guardedCallers({ 'egress.deny': '127.0.0.2' });
  names.set('both.test', ['127.0.0.1', '127.0.0.2']);
  for (const url of byEveryTransport(`both.test:${port}`))
    expect(await call(url), url).toBe('egress_denied');
  expect(connections).toEqual([]);
});

it('case 27: no port of any member can be a step, by any name or address', async () => {
  const { nodes, close } = await startCluster([1, 2], { 'egress.allow': '*' });
  onTestFinished(close);
  const interfaces = Object.values(networkInterfaces()).flatMap((entries = []) => entries);
  const addresses = interfaces
    .map(({ address }) => address)
    .filter((one) => !one.startsWith('fe80'));
  const { submit } = nodes[0]!;
  for (const { httpPort, grpcPort, peerPort } of nodes.map(({ config }) => config.listen)) {
    for (const host of ['localhost', hostname(), '0x7f.2', ...addresses]) {
      for (const port of [httpPort, grpcPort, peerPort]) {
        const { text } = await submit(
          sagaOf(`http://${addressText({ host, port })}/api/dtmsvr/forceStop`),
        );
        expect(text).toMatch(/action is refused .* is a port of this cluster/);
      }
    }
    const ping = `http://127.0.0.1:${httpPort}/api/ping`;
    await expect.poll(async () => (await submit(sagaOf(ping))).status).toBe(200);
  }
});

it('case 28: a proxy in the environment is not used', async () => {
  const proxy = await trap();
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries({
    http_proxy: proxy.url,
    https_proxy: proxy.url,
    grpc_proxy: proxy.url,
    no_proxy: '',
  })) {
    vi.stubEnv(name, value).stubEnv(name.toUpperCase(), value);
  }
  const http = await served(createServer((_request, response) => response.end()));
  const grpc = await startGrpcService(answerOk);
  onTestFinished(() => grpc.close());
  const { names, call } = await guardedCallers();
  names.set('bank.test', ['127.0.0.1']);
  for (const url of [http.url, `${grpc.address}/busi.Busi/TransIn`]) {
    expect(await call(url.replace('127.0.0.1', 'bank.test'))).toBe('success');
  }
  expect(proxy.connections).toEqual([]);
});
