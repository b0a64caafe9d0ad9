// Registration and lookups with the real Consul.

import { expect, it } from 'vitest';
import { ManualClock } from '../../../support/manual-clock.ts';
import { thrownBy } from '../../../support/wording.ts';
import { testDiscovery, webServer } from '../../../unit/features/discovery/parts.ts';
import { startConsul } from './real-consul.ts';

const LONG_WAIT = { timeout: 60_000, interval: 50 };
const TOKEN = '7f1c0a52-0000-4000-8000-5ec7e7c0ffee';

it('a node is listed while it is ready, again after Consul has lost it, and not after its stop', async () => {
  const consul = await startConsul();
  const clock = new ManualClock();
  const { discovery, logger } = testDiscovery(`consul://${consul.address}/dtm`, {}, clock);
  const later = (read: () => Promise<unknown>) =>
    expect.poll(() => clock.advance(200).then(read), LONG_WAIT);
  const listed = [{ ID: 'dtm-node1-36790', Address: 'node1', Port: 36_790, Tags: ['tag', 'rpc'] }];
  let isReady = true;
  await discovery.register(() => isReady);
  await expect.poll(() => consul.passing('dtm'), LONG_WAIT).toMatchObject(listed);
  await consul.destroy();
  await consul.start();
  await later(() => consul.passing('dtm')).toMatchObject(listed);
  isReady = false;
  await later(() => consul.catalog('dtm')).toEqual([]);
  isReady = true;
  await later(() => consul.passing('dtm')).toMatchObject(listed);
  await discovery.deregister();
  await expect.poll(() => consul.catalog('dtm'), LONG_WAIT).toEqual([]);
  expect(logger.records.at(-1)?.message).toBe('this node has deregistered from Consul');
});

it('a heartbeat renews the entry without writing it again', async () => {
  const consul = await startConsul();
  const { discovery, logger, clock, metrics } = testDiscovery(`consul://${consul.address}/dtm`);
  await discovery.register(() => true);
  const counted = async () => {
    await clock.advance(200);
    return metrics.registry.getSingleMetricAsString('assent_etcd_operations_total');
  };
  await expect.poll(counted, LONG_WAIT).toMatch(/purpose="register",outcome="ok"} [3-9]/);
  expect(logger.records.filter(({ message }) => message.includes('is registered'))).toHaveLength(1);
});

it("go-zero's URLs find the instances that pass their checks, by tag", async () => {
  const consul = await startConsul();
  await consul.register({ ID: '1', Name: 'pay.rpc', Address: 'a', Port: 1, Tags: ['blue'] });
  await consul.register({ ID: '2', Name: 'pay.rpc', Port: 2 });
  await consul.register({ ID: '3', Name: 'pay.rpc', Port: 3, Check: { TTL: '1m' } });
  const find = (rest: string) =>
    testDiscovery('').discovery.find(`consul://${consul.address}/${rest}`);
  await expect
    .poll(() => find('pay.rpc'), LONG_WAIT)
    .toMatchObject([
      { host: 'a', port: 1 },
      { host: '127.0.0.1', port: 2 },
    ]);
  expect(await find('pay.rpc?tag=blue')).toMatchObject([{ port: 1 }]);
  expect(await find('other')).toEqual([]);
  expect(await thrownBy(find('pay.rpc?dc=far'), { name: 'RegistryError' })).toMatchInlineSnapshot(
    `"Consul at 127.0.0.1:PORT does not know this datacenter"`,
  );
});

it('with kratos, the address for gRPC is a tagged one, in both directions', async () => {
  const consul = await startConsul();
  const TaggedAddresses = {
    http: { Address: 'http://pay:8000', Port: 8000 },
    grpc: { Address: 'grpc://pay:9000?isSecure=false', Port: 9000 },
  };
  const Meta = { weight: '7' };
  await consul.register({ Name: 'pay', Address: 'pay', Port: 8000, TaggedAddresses, Meta });
  const { discovery } = testDiscovery(`consul://${consul.address}/dtm`, {
    'discovery.driver': 'dtm-driver-kratos',
    'discovery.endpoint': 'grpc://node1:36790',
  });
  await expect
    .poll(() => discovery.find('discovery:///pay'), LONG_WAIT)
    .toMatchObject([{ host: 'pay', port: 9000, weight: 7 }]);
  await discovery.register(() => true);
  await expect
    .poll(() => consul.passing('dtm'), LONG_WAIT)
    .toMatchObject([{ TaggedAddresses: { grpc: { Address: 'grpc://node1:36790' } } }]);
});

it('the ACL token is used for the own Consul, and goes nowhere else', async () => {
  const consul = await startConsul(TOKEN);
  const at = `consul://${consul.address}`;
  const { discovery } = testDiscovery(`${at}/dtm?token=${TOKEN}`);
  await discovery.register(() => true);
  await expect
    .poll(() => discovery.find(`${at}/dtm`), LONG_WAIT)
    .toMatchObject([{ host: 'node1' }]);
  // Consul hides what a caller may not read.
  expect(await testDiscovery('').discovery.find(`${at}/dtm`)).toEqual([]);
  const wrong = testDiscovery(`${at}?token=wrong`).discovery;
  await expect(wrong.find(`${at}/dtm`)).rejects.toThrow('refuses the ACL token');
  const other = await webServer(() => '[]');
  await discovery.find(`consul://${other.address}/dtm`);
  expect(JSON.stringify(other.seen)).toMatch(new RegExp(`^(?!.*${TOKEN}).*health/service/dtm`));
});
