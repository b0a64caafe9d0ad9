// Whole nodes call services by the URLs of direct lists, Nacos, Spring Cloud and Dapr.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { answerOk, startGrpcService } from '../../../support/grpc-service.ts';
import { type RealNode, startCluster, until } from '../../server/real-nodes.ts';
import { startNacos } from './fake-nacos.ts';
import { webServer } from './parts.ts';

const METHOD = '/busi.Busi/TransIn';
const INVOKE = '/dapr.proto.runtime.v1.Dapr/InvokeService';
const portOf = (address: string): number => Number(address.split(':')[1]);

async function nodeWith(flags: Record<string, string>): Promise<RealNode> {
  const cluster = await startCluster([1], flags);
  onTestFinished(cluster.close);
  return cluster.leader();
}

async function grpcService() {
  const started = await startGrpcService(answerOk, { paths: [METHOD, INVOKE] });
  onTestFinished(() => started.close());
  return started;
}

async function saga(node: RealNode, action: string, more: object = {}): Promise<string> {
  const gid = randomUUID();
  const body = { gid, trans_type: 'saga', steps: [{ action }], payloads: [''], wait_result: true };
  const { text } = await node.submit({ ...body, ...more });
  return text + (await node.get(`/v1/transactions/${gid}`)).text;
}

const SUCCESS = /^{"dtm_result":"SUCCESS"/;
const GRPC = { protocol: 'grpc' };

it('calls are spread over a direct list, and over what Nacos lists', async () => {
  const [one, two, nacos] = [await grpcService(), await grpcService(), await startNacos(1)];
  const node = await nodeWith({});
  await until(async () => {
    expect(await saga(node, `direct:///${one.address},${two.address}${METHOD}`, GRPC)).toMatch(
      SUCCESS,
    );
    return one.seen.length > 0 && two.seen.length > 0;
  });
  expect(one.seen[0]?.authority).toBe(one.address);
  nacos.instances = [{ at: 'dev/DEFAULT_GROUP@@pay', ip: '127.0.0.1', port: portOf(two.address) }];
  const before = two.seen.length;
  const url = `nacos://u:canary@${nacos.address}/pay?namespaceid=dev&token=canary${METHOD}`;
  expect(await saga(node, url, GRPC)).toMatch(SUCCESS);
  expect(two.seen).toHaveLength(before + 1);
  const shown = (await node.get('/v1/targets')).text + JSON.stringify(node.logger.records);
  expect(shown).toMatch(/^(?!.*canary).*pay\?namespaceid=dev/s);
});

it('with Spring Cloud, a node registers its HTTP port and calls services by their names', async () => {
  const nacos = await startNacos(1, 'secret');
  const paths: string[] = [];
  const service = createServer(({ url = '', headers }, response) => {
    paths.push(`${headers.host}${url.replace(/branch_id.*/, '')}`);
    response.writeHead(url.startsWith('/old') ? 307 : 200, { location: '/new' }).end('{}');
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => service.close().closeAllConnections());
  const { port } = service.address() as AddressInfo;
  const node = await nodeWith({
    'MicroService.Driver': 'dtm-driver-springcloud',
    'MicroService.Target': JSON.stringify({
      Addr: `${nacos.address},${nacos.address}`,
      Type: 'nacos',
      InstanceConfig: { ServiceName: 'dtmService', Enable: true, Healthy: true },
      ClientConfig: { NamespaceId: 'dev', UserName: 'nacos', Password: 'secret' },
    }),
  });
  await until(async () => nacos.instances.length === 1);
  const { httpPort } = node.config.listen;
  expect(nacos.instances).toMatchObject([
    { at: 'dev/DEFAULT_GROUP@@dtmService', port: httpPort, weight: 10, ephemeral: 'false' },
  ]);
  nacos.instances.push(
    { at: 'dev/DEFAULT_GROUP@@pay', ip: '127.0.0.1', port },
    { at: 'dev/G@@pay', ip: '127.0.0.1', port },
  );
  expect(await saga(node, 'discovery://pay/api/bank/in')).toMatch(SUCCESS);
  expect(await saga(node, 'lb://pay/old?group=G')).toMatch(SUCCESS);
  const host = `127.0.0.1:${port}`;
  expect(paths).toEqual([`${host}/api/bank/in?`, `${host}/old?group=G&`, `${host}/new`]);
  expect((await node.get(`/v1/targets/${encodeURIComponent('discovery://pay')}`)).text).toContain(
    host,
  );

  const post = async (operation: string, body: object) => {
    const request = {
      method: 'POST',
      body: JSON.stringify({ gid: 't', trans_type: 'tcc', ...body }),
    };
    return (await fetch(`http://127.0.0.1:${httpPort}/api/dtmsvr/${operation}`, request)).text();
  };
  await post('prepare', {});
  const urls = { confirm: 'discovery://pay/api/bank/confirm', cancel: 'discovery://pay/cancel' };
  expect(await post('registerBranch', { branch_id: '01', data: '{}', ...urls })).toMatch(SUCCESS);
  expect(await post('submit', { wait_result: true })).toMatch(SUCCESS);
  expect(paths.at(-1)).toBe(`${host}/api/bank/confirm?`);

  expect(await saga(node, 'discovery://dtmService/api/dtmsvr/all')).toContain(
    'port of this cluster',
  );
  await node.node.stop();
  expect(nacos.instances.map(({ at }) => at).join()).not.toContain('dtmService');
});

it("a URL of kratos that looks like one of Spring Cloud is accepted, and held by its service's pause", async () => {
  const etcd = await webServer(() => '{}');
  const node = await nodeWith({
    'discovery.driver': 'dtm-driver-kratos',
    'discovery.target': `etcd://${etcd.address}`,
  });
  const post = async (path: string, body: object) => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    return (await fetch(`http://127.0.0.1:${node.config.listen.httpPort}${path}`, request)).text();
  };
  const url = 'discovery://default/pay/bank/in';
  const target = `/v1/targets/${encodeURIComponent('discovery:///pay')}`;
  await post(`${target}/pause`, { reason: 'test', force: true });
  expect(await saga(node, url)).toContain('the Nacos of discovery.target');
  expect(await saga(node, url, { ...GRPC, gid: 's', wait_result: false })).toMatch(SUCCESS);
  await until(async () => /paused/.test((await node.get('/v1/transactions/s/explanation')).text));
  expect(etcd.seen).toEqual([]);

  const register = async (protocol: string) => {
    const tcc = { gid: protocol, trans_type: 'tcc', protocol };
    await post('/api/dtmsvr/prepare', tcc);
    const branch = { branch_id: '01', data: '{}', confirm: url, cancel: url };
    return post('/api/dtmsvr/registerBranch', { ...tcc, ...branch });
  };
  expect(await register('grpc')).toMatch(SUCCESS);
  expect(await register('http')).toContain('the Nacos of discovery.target');
});

it("Dapr's four forms go to the sidecar", async () => {
  const [http, grpc] = [await webServer(() => '{}'), await grpcService()];
  const node = await nodeWith({
    'discovery.daprHttp': http.address,
    'discovery.daprGrpc': grpc.address,
  });
  const disguised = { branch_headers: { 'Dapr-App-Id': 'other' } };
  expect(await saga(node, 'daprhttp://DAPR_ENV/pay/api/in')).toMatch(SUCCESS);
  expect(await saga(node, 'daprphttp://DAPR_ENV/pay/api/in', disguised)).toMatch(SUCCESS);
  expect(
    http.seen.map(({ path, headers }) => [path?.split('?')[0], headers['dapr-app-id']]),
  ).toEqual([
    ['/v1.0/invoke/pay/method/api/in', undefined],
    ['/api/in', 'pay'],
  ]);

  // InvokeServiceRequest{1 id, 3 message{1 method, 2 data}}
  const field = (number: number, text: string) =>
    String.fromCharCode(8 * number + 2, text.length) + text;
  const message = field(1, 'dummy-method') + field(2, 'kept');
  const payloads = [field(1, 'dummy-id') + field(3, message)];
  expect(await saga(node, `daprpgrpc://DAPR_ENV/pay${METHOD}`, { ...GRPC, ...disguised })).toMatch(
    SUCCESS,
  );
  expect(await saga(node, 'daprgrpc://DAPR_ENV/pay/TransIn', { ...GRPC, payloads })).toMatch(
    SUCCESS,
  );
  const ofJson = await saga(node, 'daprgrpc://DAPR_ENV/pay/TransIn', { ...GRPC, payloads: ['{}'] });
  expect(ofJson).toContain('is no InvokeServiceRequest');
  const [proxied, invoked] = grpc.seen;
  expect([proxied?.path, proxied?.metadata.get('dapr-app-id')]).toEqual([METHOD, ['pay']]);
  expect(invoked?.path).toBe(INVOKE);
  expect(String(invoked?.message)).toBe(field(1, 'pay') + field(3, message + field(1, 'TransIn')));
});
