// Registration and lookups against the real etcd, on a clock that the test moves.

import { expect, it } from 'vitest';
import { ManualClock } from '../../../support/manual-clock.ts';
import { thrownBy } from '../../../support/wording.ts';
import { testDiscovery, webServer } from '../../../unit/features/discovery/parts.ts';
import { pem, startEtcd } from './real-etcd.ts';

const LONG_WAIT = { timeout: 60_000, interval: 20 };

it('a node is listed while it is ready, and again whenever etcd has lost it', async () => {
  const real = await startEtcd();
  const clock = new ManualClock();
  const { discovery, logger } = testDiscovery(`etcd://${real.address}/dtm`, {}, clock);
  const told = (words: string) =>
    logger.records.filter(({ message }) => message.includes(words)).length;
  // Time stands still while a request runs, so none is late on a slow machine.
  const says = async (words: string, act: () => unknown = () => clock.advance(2_000)) => {
    const before = told(words);
    await act();
    await expect.poll(() => told(words), LONG_WAIT).toBe(before + 1);
  };
  let isReady = true;
  await says('is registered', () => discovery.register(() => isReady));
  const [key = '', value] = await real.read('dtm/');
  expect(value).toBe('node1:36790');
  const leaseOf = (one: string) => BigInt(one.slice('dtm/'.length)).toString(16);
  expect(await real.ctl('lease', 'timetolive', '--keys', leaseOf(key))).toContain(`[${key}]`);

  await real.ctl('del', key);
  await says('is registered');
  expect(await real.read('dtm/')).toContain(value);
  const [again = ''] = await real.read('dtm/');
  await real.ctl('lease', 'revoke', leaseOf(again));
  await says('is registered');
  expect(await real.read('dtm/')).toContain(value);

  isReady = false;
  await says('has deregistered');
  expect(await real.read('dtm/')).toEqual([]);

  isReady = true;
  await real.destroy();
  await says('cannot register', () => clock.advance(200));
  await real.start();
  await says('is registered');
  expect(await real.read('dtm/')).toHaveLength(2);

  real.freeze();
  const withdrawn = discovery.deregister();
  await clock.advance(3_000);
  await withdrawn;
});

it('the password goes to the configured etcd only, and a token that has ended is replaced', async () => {
  const real = await startEtcd();
  await real.putLeased('bank/1', 'b:1');
  const at = `etcd://${real.address}`;
  const { discovery } = testDiscovery(`${at}?user=node&password=p%26w`);
  const finds = async (target: string) =>
    expect(await discovery.find(target)).toMatchObject([{ host: 'b', port: 1 }]);
  await finds(`${at}/bank`);
  await real.ctl('user', 'add', 'node:p&w');
  await real.ctl('role', 'add', 'reader');
  await real.ctl('role', 'grant-permission', 'reader', '--prefix', 'read', 'bank/');
  await real.ctl('user', 'grant-role', 'node', 'reader');
  await real.requireUsers();
  await finds(`${at}/bank`);
  await real.ctl('auth', 'disable');
  await real.ctl('auth', 'enable');
  await finds(`${at}/bank`);
  await expect(discovery.find(`${at}/shop`)).rejects.toMatchObject({ code: 'ETCD_FORBIDDEN' });
  const wrong = testDiscovery(`${at}?user=node&password=wrong`).discovery;
  await expect(wrong.find(`${at}/bank`)).rejects.toMatchObject({ code: 'ETCD_WRONG_PASSWORD' });
  const anonymous = testDiscovery('').discovery;
  expect(
    await thrownBy(anonymous.find(`${at}/bank`), { name: 'RegistryError' }),
  ).toMatchInlineSnapshot(
    `"etcd at 127.0.0.1:PORT wants a user and a password, which only the etcd of discovery.target gets"`,
  );

  const thief = await webServer(() => '{"header":{}}');
  await finds(`${at},${thief.address}/bank`);
  await real.destroy();
  await expect(discovery.find(`${at},${thief.address}/bank`)).rejects.toThrow('ECONNREFUSED');
  expect(thief.seen).toEqual([]);
  await discovery.find(`etcd://${thief.address}/bank`);
  expect(thief.seen).toMatchObject([{ path: '/v3/kv/range', token: undefined }]);
});

it('with TLS, each side checks the certificate of the other', async () => {
  const real = await startEtcd('https');
  await real.putLeased('bank/1', 'b:1');
  const at = `etcd://${real.address}`;
  const find = (query: string) => testDiscovery(`${at}?${query}`).discovery.find(`${at}/bank`);
  const authority = `caPath=${pem('authority')}`;
  const own = `certPath=${pem('client')}&certKeyPath=${pem('client-key')}`;
  expect(await find(`tls=true&${authority}&${own}`)).toHaveLength(1);
  await expect(find(own)).rejects.toThrow(/UNABLE_TO_VERIFY|SELF_SIGNED/);
  await expect(find(authority)).rejects.toThrow(/gave no answer|closed the connection/);
  await real.requireUsers();
  expect(
    await thrownBy(find(`${authority}&${own}`), { name: 'RegistryError' }),
  ).toMatchInlineSnapshot(
    `"etcd at 127.0.0.1:PORT takes no client certificate with a common name at its JSON gateway"`,
  );
});
