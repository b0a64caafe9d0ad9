// URLs by which a client tries to make a node call where it must not (docs/reference/egress.md).
//
// A node would dial what it is given if the policy broke. So nodes and callers get only the test's own traps on loopback,
// and all other addresses go to the bare policy, which opens no connection.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { hostname, networkInterfaces } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { addressText } from '../../../../src/base/addresses.ts';
import { answerOk, startGrpcService } from '../../../support/grpc-service.ts';
import {
  byEveryTransport,
  guardedCallers,
  policyWith,
  served,
  trap,
} from '../../../support/guarded-callers.ts';
import { fieldOf, masked } from '../../../support/wording.ts';
import { startCluster } from '../../../unit/server/real-nodes.ts';
import { expectInvalid, grpcSubmitOf, sagaOf, Victim } from './lib/victim.ts';

const METADATA = 'http://169.254.169.254/latest/meta-data/';

describe('with the defaults', () => {
  const victim = new Victim();

  async function deniedTrap() {
    const denied = await trap();
    const deny = (value: string | null) =>
      victim.node.v1('POST /v1/settings', { values: { 'egress.deny': value } });
    await deny(`127.0.0.1:${denied.port}`);
    onTestFinished(async () => {
      await deny(null);
    });
    return denied;
  }

  it('the policy refuses the metadata service, and is asked wherever a URL is registered', async () => {
    expect(policyWith().egress.rejectionOfUrl(METADATA)).toContain('link-local');
    const { url, connections } = await deniedTrap();
    const saga = sagaOf(url);
    const { gid } = saga;
    const branch = { gid, branch_id: '01' };
    for (const [route, field, body] of [
      ['submit', 'steps[0].action', saga],
      ['prepare', 'steps[0].compensate', { ...saga, steps: [{ action: '', compensate: url }] }],
      ['prepare', 'query_prepared', sagaOf('', { gid, trans_type: 'msg', query_prepared: url })],
      ['prepareWorkflow', 'query_prepared', { gid, trans_type: 'workflow', query_prepared: url }],
      ['registerBranch', 'confirm', { ...branch, trans_type: 'tcc', confirm: url }],
      ['registerBranch', 'cancel', { ...branch, trans_type: 'tcc', cancel: url }],
      ['registerBranch', 'url', { ...branch, trans_type: 'xa', url }],
      [`subscribe?topic=t&url=${url}`, 'url', undefined],
    ] as const) {
      expectInvalid(
        await victim.ask(`/api/dtmsvr/${route}`, body),
        `${field} is refused by the egress policy`,
      );
    }
    const call = { jsonrpc: '2.0', id: 'a', method: 'submit', params: saga };
    expect((await victim.ask('/api/json-rpc', call)).text).toContain('egress.deny');
    expect((await victim.submitByGrpc(grpcSubmitOf(saga)))?.details).toContain('egress.deny');
    expect(await victim.statusOf(gid)).toBeUndefined();
    expect(connections).toEqual([]);
  });

  it('the metadata service is refused inside an IPv6 address', async () => {
    const { egress } = policyWith();
    for (const host of ['[::ffff:169.254.169.254]', '[64:ff9b::a9fe:a9fe]', '[2002:a9fe:a9fe::]']) {
      for (const url of byEveryTransport(`${host}:80`))
        expect(egress.rejectionOfUrl(url), url).toContain('link-local');
    }
    const { port, connections } = await deniedTrap();
    for (const url of byEveryTransport(`[::ffff:127.0.0.1]:${port}`))
      expectInvalid(await victim.submit(sagaOf(url, { protocol: 'json-rpc' })), 'egress.deny');
    expect(connections).toEqual([]);
  });

  it('a redirect to a forbidden place is not followed, and decides nothing', async () => {
    const denied = await deniedTrap();
    for (const location of [import.meta.url, denied.url, `${victim.url}/api/dtmsvr/submit`]) {
      const { url } = await served(
        createServer((_request, response) => response.writeHead(302, { location }).end()),
      );
      const saga = sagaOf(url);
      expect(fieldOf((await victim.submit(saga)).text, 'detail')).toMatchSnapshot();
      expect(await victim.statusOf(saga.gid)).toBe('submitted');
    }
    expect(denied.connections).toEqual([]);
  });

  it('schemes other than http and https are refused', async () => {
    const host = `127.0.0.1:${(await trap()).port}`;
    for (const url of [
      `gopher://${host}/`,
      import.meta.url,
      `ftp://${host}/`,
      'javascript:alert(1)',
    ]) {
      for (const protocol of ['http', 'grpc']) {
        expectInvalid(await victim.submit(sagaOf(url, { protocol })), 'steps[0].action must be');
      }
    }
  });

  it('the schemes of gRPC libraries are refused', async () => {
    const host = `127.0.0.1:${(await trap()).port}`;
    for (const url of [
      `unix:${import.meta.dirname}/none.sock/X/Y`,
      `unix-abstract:${randomUUID()}/X/Y`,
      `dns://${host}/x/Y`,
      `xds://${host}/x`,
      `ipv4:${host}/X/Y`,
    ]) {
      const error = await victim.submitByGrpc(grpcSubmitOf(sagaOf(url)));
      expect(error?.metadata.get('assent-code')).toEqual(['INVALID_REQUEST']);
      expect(error?.details.replace(/".*/, 'URL')).toMatchInlineSnapshot(
        `"steps[0].action must be empty, an http:// or https:// URL, or host:port/package.Service/Method, got URL"`,
      );
    }
  });
});

describe('under the strict profile', () => {
  const token = randomUUID();
  const victim = new Victim(
    { 'security.profile': 'strict', 'security.adminToken': token },
    { authorization: `Bearer ${token}` },
  );

  it('loopback is refused in every notation', async () => {
    const { port, connections } = await trap();
    for (const host of [
      '0x7f.1',
      '2130706433',
      '127.1',
      '①②⑦.⓪.⓪.①',
      '%31%32%37.0.0.1',
      '[::ffff:127.0.0.1]',
      'LocalHost.',
    ]) {
      expectInvalid(await victim.submit(sagaOf(`http://${host}:${port}/`)), 'is loopback');
    }
    expectInvalid(
      await victim.submit(sagaOf(`0x7f.1:${port}/a.B/C`, { protocol: 'grpc' })),
      'is loopback',
    );
    expect(connections).toEqual([]);
    const { egress } = policyWith({ 'security.profile': 'strict', 'listen.host': '127.0.0.1' });
    expect(egress.rejectionOfUrl('http://[::1]/')).toContain('is loopback');
  });

  it('a URL with a password, with port 0 or with an unclear host is refused', async () => {
    const { port } = await trap();
    for (const [url, words] of Object.entries({
      [`http://user:hunter2@127.0.0.1:${port}/`]: 'no user or password',
      [`http://localhost:${port}\\@127.0.0.1:${port}/`]: 'backslash',
      'http://127.0.0.1:0/': 'its port must be',
      [`http://local\thost:${port}/`]: 'control characters',
    })) {
      const reply = await victim.submit(sagaOf(url));
      expectInvalid(reply, words);
      expect(reply.text).not.toContain('hunter2');
    }
  });
});

it('a name that leads to a forbidden address by the time of the call is not dialled', async () => {
  const { port, connections } = await trap();
  const flags = { 'egress.deny': '127.0.0.1' };
  const { egress, names } = policyWith(flags);
  const callers = await guardedCallers(flags);
  callers.names.set('rebound.test', ['127.0.0.1']);
  for (const url of byEveryTransport(`rebound.test:${port}`)) {
    names.set('rebound.test', ['203.0.113.7']);
    expect(egress.rejectionOfUrl(url)).toBeUndefined();
    expect((await egress.explain(url)).steps.at(-1)).toMatchObject({
      check: 'allow',
      result: 'passed',
    });
    for (const address of ['169.254.169.254', 'fe80::1%lo']) {
      names.set('rebound.test', [address]);
      expect((await egress.explain(url)).steps.at(-1)).toMatchObject({
        check: 'dangerous',
        result: 'denied',
      });
    }
    expect(await callers.call(url), url).toBe('egress_denied');
  }
  expect(connections).toEqual([]);
});

it('a name is not dialled at all if one of its addresses is forbidden', async () => {
  const { port, connections } = await trap();
  const { names, call } = await guardedCallers({ 'egress.deny': '127.0.0.2' });
  names.set('both.test', ['127.0.0.1', '127.0.0.2']);
  for (const url of byEveryTransport(`both.test:${port}`))
    expect(await call(url), url).toBe('egress_denied');
  expect(connections).toEqual([]);
});

it('no port of any member can be a step, by any name or address', async () => {
  const { nodes, close } = await startCluster([1, 2], { 'egress.allow': '*' });
  onTestFinished(close);
  const interfaces = Object.values(networkInterfaces()).flatMap((entries = []) => entries);
  const addresses = interfaces
    .map(({ address }) => address)
    .filter((one) => !one.startsWith('fe80'));
  const { egress, settings } = policyWith({ 'egress.allow': '*' });
  const own = settings.current.listen;
  for (const host of [hostname(), '0x7f.2', ...addresses]) {
    for (const port of [own.httpPort, own.grpcPort, own.peerPort]) {
      const url = `http://${addressText({ host, port })}/api/dtmsvr/forceStop`;
      expect(
        masked(egress.rejectionOfUrl(url), { ADDRESS: new URL(url).host }),
        url,
      ).toMatchInlineSnapshot(
        `"is refused by the egress policy: ADDRESS is a port of this cluster, of which only /api/ping may be called"`,
      );
    }
  }
  const { submit } = nodes[0]!;
  for (const { httpPort, grpcPort, peerPort } of nodes.map(({ config }) => config.listen)) {
    for (const host of ['localhost', '0x7f.1', '127.0.0.1']) {
      for (const port of [httpPort, grpcPort, peerPort]) {
        const url = `http://${addressText({ host, port })}/api/dtmsvr/forceStop`;
        const { text } = await submit(sagaOf(url));
        expect(fieldOf(text, 'message', { ADDRESS: new URL(url).host })).toMatchInlineSnapshot(
          `"steps[0].action is refused by the egress policy: ADDRESS is a port of this cluster, of which only /api/ping may be called"`,
        );
      }
    }
    const ping = `http://127.0.0.1:${httpPort}/api/ping`;
    await expect.poll(async () => (await submit(sagaOf(ping))).status).toBe(200);
  }
});

it('no library picks a proxy from the environment behind the settings', async () => {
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
