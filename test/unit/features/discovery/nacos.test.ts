// Registration and lookups in Nacos, against a fake of both versions of its API.

import { describe, expect, it } from 'vitest';
import { until } from '../../server/real-nodes.ts';
import { startNacos } from './fake-nacos.ts';
import { testDiscovery, webServer } from './parts.ts';

const PAY = 'public/DEFAULT_GROUP@@pay';

describe.each([1, 3] as const)('with version %i of the API', (version) => {
  it('12.51: only instances that take traffic are found, in the namespace and group of the URL', async () => {
    const nacos = await startNacos(version);
    nacos.instances = [
      { at: PAY, ip: 'a', port: 1, weight: 0.5 },
      { at: PAY, ip: 'b', port: 2, metadata: { gRPC_port: '3' }, clusterName: 'far' },
      { at: PAY, ip: 'c', port: 4, healthy: false },
      { at: PAY, ip: 'd', port: 5, enabled: false },
      { at: PAY, ip: 'e', port: 6, weight: 0 },
      { at: 'dev/G@@pay', ip: 'f', port: 7 },
    ];
    const { discovery } = testDiscovery('');
    const find = (query: string) => discovery.find(`nacos://${nacos.address}/pay${query}`);
    expect(await find('')).toMatchObject([
      { host: 'a', port: 1, weight: 0.5 },
      { host: 'b', port: 3 },
    ]);
    expect(await find('?clusters=far')).toMatchObject([{ host: 'b' }]);
    expect(await find('?clusters=far,DEFAULT')).toMatchObject([{ host: 'a' }, { host: 'b' }]);
    expect(await find('?clusters=DEFAULT')).toMatchObject([{ host: 'a' }]);
    expect(await find('?namespaceid=dev&group=G')).toMatchObject([{ host: 'f' }]);
  });

  it('a node registers once, again when it was dropped, and withdraws', async () => {
    const nacos = await startNacos(version, 'p&w');
    const target = `nacos://${nacos.address}/dtm?namespaceId=dev&username=nacos&password=p%26w`;
    const { discovery, clock, metrics } = testDiscovery(target);
    const rounds = (count: number) =>
      until(async () => {
        const text = await metrics.registry.getSingleMetricAsString('assent_etcd_operations_total');
        const done = Number(/"register",outcome="ok"} (\d+)/.exec(text)?.[1]);
        if (done < count) await clock.advance(10);
        return done >= count;
      });
    await discovery.register(() => true);
    await rounds(2);
    const listed = [{ at: 'dev/DEFAULT_GROUP@@dtm', ip: 'node1', port: 36_790, ephemeral: 'true' }];
    expect(nacos).toMatchObject({ instances: listed, requests: ['login', 'POST'] });
    Object.assign(nacos, { instances: [], token: 'second' });
    await rounds(3);
    expect(nacos.instances).toMatchObject(listed);
    await discovery.deregister();
    expect(nacos.instances).toEqual([]);
  });

  it('the password and the token go only to the own Nacos', async () => {
    const [nacos, other] = [
      await startNacos(version, 'right'),
      await webServer(() => '{"hosts":[]}'),
    ];
    const at = `nacos://${nacos.address}`;
    const { discovery } = testDiscovery(`${at}?user=nacos&password=right`);
    await Promise.all([discovery.find(`${at}/pay`), discovery.find(`${at},${other.address}/pay`)]);
    expect([nacos.requests, other.seen]).toEqual([['login'], []]);
    await discovery.find(`nacos://${other.address}/pay`);
    expect(other.seen).toMatchObject([{ token: undefined, body: '' }]);
    const wrong = testDiscovery(`${at}?user=nacos&password=wrong`).discovery;
    await expect(wrong.find(`${at}/pay`)).rejects.toThrow('refuses the user or the password');
    await expect(testDiscovery('').discovery.find(`${at}/pay`)).rejects.toThrow('wants a user');
  });
});

it('sponge has the protocol in the name of a service', async () => {
  const nacos = await startNacos(1);
  const { discovery } = testDiscovery(`nacos://${nacos.address}?namespaceID=dev`, {
    'discovery.driver': 'dtm-driver-sponge',
    'discovery.endpoint': 'grpc://node1:36790',
  });
  await discovery.register(() => true);
  await until(async () => nacos.instances.length === 1);
  expect(await discovery.find('discovery:///dtmservice.grpc')).toMatchObject([{ host: 'node1' }]);
});

it('kratos finds gRPC instances in the namespace, the group and the cluster of the node', async () => {
  const nacos = await startNacos(1);
  nacos.instances = [
    { at: 'dev/G@@pay', ip: 'wanted', port: 1 },
    { at: 'dev/G@@pay', ip: 'web', port: 2, metadata: { kind: 'http' } },
    { at: 'dev/G@@pay', ip: 'far', port: 3, clusterName: 'far' },
    { at: 'dev/DEFAULT_GROUP@@pay', ip: 'other', port: 4 },
  ];
  const { discovery } = testDiscovery(`nacos://${nacos.address}?namespaceId=dev&group=G`, {
    'discovery.driver': 'dtm-driver-kratos',
  });
  expect(await discovery.find('discovery:///pay')).toMatchObject([{ host: 'wanted' }]);
});

it('a registration that is under way at the stop is withdrawn', async () => {
  let withdrawn: Promise<void> | undefined;
  const server = await webServer(() => {
    withdrawn ??= discovery.deregister();
    return 'ok';
  });
  const { discovery } = testDiscovery(`nacos://${server.address}/dtm`);
  await discovery.register(() => true);
  await until(async () => withdrawn !== undefined);
  await withdrawn;
  expect(server.seen.map(({ method }) => method)).toEqual(['POST', 'DELETE']);
});

it.each(['consul', 'nacos'])('a host that only poses as %s is not quoted', async (scheme) => {
  const answers = ['{"message":"canary"}', 'canary', '['.repeat(50_000) + ']'.repeat(50_000)];
  const { address, seen } = await webServer(() => answers[seen.length - 1]);
  for (let count = 0; count < answers.length; count += 1) {
    const found = testDiscovery('').discovery.find(`${scheme}://${address}/pay`);
    await expect(found).rejects.toThrow(/^(?!.*canary).*answered 200, and not as/);
  }
  const { discovery } = testDiscovery('', { 'egress.deny': address });
  await expect(discovery.find(`${scheme}://${address}/pay`)).rejects.toThrow('egress policy');
  expect(seen).toHaveLength(answers.length);
});
