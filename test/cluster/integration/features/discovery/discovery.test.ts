// Services with several instances on 127.0.0.x, which the real callers find through a real name server.

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createSecureServer } from 'node:https';
import {
  type AddressInfo,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { targetNameOf } from '../../../../../src/engine/transaction/index.ts';
import { byEveryTransport, guardedCallers, pemOf } from '../../../../support/guarded-callers.ts';
import { nameServer } from '../../../../support/name-server.ts';
import { HEADERS, ok } from '../../../../support/raw-grpc.ts';
import { startCluster } from '../../../../unit/server/real-nodes.ts';

const TRANSPORTS = ['http', 'https', 'json-rpc', 'grpc'] as const;
type Transport = (typeof TRANSPORTS)[number];
const OFTEN = { 'participants.addressRefreshMs': '20' };

async function listening(server: Server, address: string, at: number) {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen(at, address), 'listening');
  const breakAll = () => {
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    server.close();
    breakAll();
  });
  return { address, port: (server.address() as AddressInfo).port, sockets, breakAll };
}

/** `hosts` has the name for which each call was. */
async function instance(transport: Transport, number: number, port = 0) {
  const state = {
    hosts: [] as unknown[],
    act: (answer: (isWell: boolean) => void): unknown => answer(true),
  };
  const listener: RequestListener = (request, response) => {
    state.hosts.push(request.headers.host);
    state.act((isWell) =>
      response.writeHead(isWell ? 200 : 503).end(isWell ? '{"result":{}}' : ''),
    );
  };
  const servers = {
    http: () => createServer(listener),
    'json-rpc': () => createServer(listener),
    https: () =>
      createSecureServer({ cert: pemOf('server.pem'), key: pemOf('server-key.pem') }, listener),
    grpc: () =>
      createHttp2Server().on('stream', (stream, headers) => {
        stream.on('error', () => undefined).resume();
        state.hosts.push(headers[':authority']);
        state.act((isWell) => {
          if (isWell) ok(stream);
          else stream.respond({ ...HEADERS, 'grpc-status': '14' }, { endStream: true });
        });
      }),
  };
  return Object.assign(state, await listening(servers[transport](), `127.0.0.${number}`, port));
}

/** Two instances under one name. Unless `flags` say so, nothing is looked up or probed again because time has passed. */
async function scene(transport: Transport, flags: Record<string, string> = {}) {
  const dns = await nameServer();
  const callers = await guardedCallers({
    'participants.nameServers': dns.address,
    'participants.addressRefreshMs': '1h',
    ...flags,
  });
  const one = await instance(transport, 2);
  const two = await instance(transport, 3, one.port);
  // The certificate of the tests has only this name, for whose addresses no name server is asked.
  const name = transport === 'https' ? 'localhost' : 'pay.test';
  const point = (...numbers: number[]) => {
    const addresses = numbers.map((number) => `127.0.0.${number}`);
    (transport === 'https' ? callers.names : dns.hosts).set(name, addresses);
  };
  point(2, 3);
  const urlAt = (host: string) => byEveryTransport(host)[TRANSPORTS.indexOf(transport)]!;
  let url = urlAt(`${name}:${one.port}`);
  const call = (mayWrite?: () => boolean) => callers.call(url, mayWrite);
  const shown = () => callers.caller.addresses(targetNameOf(url));
  const succeed = async (count: number) => {
    for (let made = 0; made < count; made += 1) expect(await call()).toBe('success');
  };
  return {
    ...callers,
    ...{ dns, one, two, name, point, call, shown, succeed },
    healths: () =>
      shown()
        ?.addresses.map(({ health }) => health)
        .join(),
    succeedUntil: async (isSo: () => boolean) => {
      while (!isSo()) await succeed(1);
    },
    /** From now on, the calls go by these SRV records. */
    offer: (
      records: [{ address: string; port: number }, priority: number, weight: number][],
      service = name,
    ) => {
      const listed = records.map(([{ address, port }, priority, weight]) => {
        dns.hosts.set(`${address}.test`, [address]);
        return { name: `${address}.test`, port, priority, weight };
      });
      dns.services.set(`_pay._tcp.${service}`, listed);
      url = urlAt(`_pay._tcp.${service}`);
      return url;
    },
  };
}

describe.each(TRANSPORTS)('calls by %s', (transport) => {
  it('take turns at the addresses of a name, which is looked up once and stays their host', async () => {
    const { one, two, name, dns, succeed, succeedUntil } = await scene(transport);
    await succeedUntil(() => one.hosts.length > 5 && two.hosts.length > 5);
    const { questionCount } = dns;
    await succeed(4);
    expect(new Set([...one.hosts, ...two.hosts])).toEqual(new Set([`${name}:${one.port}`]));
    expect(dns.questionCount).toBe(questionCount);
  });

  it('follow the records while connections are open, and one that runs at the old address ends well', async () => {
    const { one, two, offer, dns, call, succeed, succeedUntil } = await scene(transport, OFTEN);
    offer([[one, 0, 1]]);
    const { act } = one;
    const held = new Promise<(isWell: boolean) => void>((resolve) => {
      one.act = resolve;
    });
    const running = call();
    const answer = await held;
    one.act = act;
    offer([[two, 0, 1]]);
    await succeedUntil(() => two.hosts.length > 0);
    const [callCount, { questionCount }] = [one.hosts.length, dns];
    // After so many, the old address is forgotten.
    await succeedUntil(() => dns.questionCount > questionCount + 12);
    answer(true);
    expect(await running).toBe('success');
    await succeedUntil(() => one.sockets.every(({ destroyed }) => destroyed));
    await succeed(2);
    expect(one.hosts).toHaveLength(callCount);
  });

  it('pass over an address that refuses, and come back to it when it listens', async () => {
    const { one, point, healths, events, succeedUntil } = await scene(transport, OFTEN);
    point(4, 2);
    await succeedUntil(() => healths() === 'healthy,unreachable');
    const late = await instance(transport, 4, one.port);
    await succeedUntil(() => late.hosts.length > 0);
    expect([healths(), events[0]]).toEqual(['healthy,healthy', 'unreachable']);
  });

  it('are not sent to another address once they may have arrived', async () => {
    const { one, two, call } = await scene(transport);
    for (const each of [one, two]) each.act = each.breakAll;
    expect(await call()).toBe('connection_lost');
    expect(one.hosts.length + two.hosts.length).toBe(1);
  });

  it('are not sent to the next address after the lease has ended', async () => {
    const { one, point, call } = await scene(transport);
    point(4, 2);
    const answers = [true];
    expect(await call(() => answers.pop() ?? false)).toBe('notSent');
    expect(one.hosts).toEqual([]);
  });

  it('leave out an address that keeps failing, but not the last one', async () => {
    const { one, two, call, succeed, succeedUntil, healths } = await scene(transport);
    await succeedUntil(() => one.hosts.length > 0 && two.hosts.length > 0);
    one.hosts.length = 0;
    one.act = (answer) => answer(false);
    while (healths() !== 'failing,healthy') await call();
    expect(one.hosts).toHaveLength(5);
    await succeed(4);
    two.act = one.act;
    for (let count = 0; count < 7; count += 1) expect(await call()).toMatch(/503|unavailable/);
    expect(healths()).toBe('failing,healthy');
  });

  it('go to the port of an SRV record, and to a reserve while the first choice refuses', async () => {
    const { one, name, offer, succeed, succeedUntil } = await scene(transport, OFTEN);
    const reserve = await instance(transport, 5);
    offer([
      [reserve, 20, 1],
      [{ ...one, address: '127.0.0.4' }, 10, 1],
    ]);
    await succeed(1);
    expect(reserve.hosts).toEqual([transport === 'grpc' ? name : `${name}:${reserve.port}`]);
    const first = await instance(transport, 4, one.port);
    await succeedUntil(() => first.hosts.length > reserve.hosts.length + 5);
  });

  it('are judged by the egress policy with the port of their SRV record', async () => {
    const { one, name, offer, call, settings, egress } = await scene(transport);
    const url = offer([[one, 0, 1]]);
    const denied = { 'egress.deny': `127.0.0.2:${one.port}` };
    settings.adopt(denied);
    expect([await call(), one.sockets]).toEqual(['egress_denied', []]);
    expect((await egress.explain(url)).steps.at(-1)).toMatchObject({
      subject: `127.0.0.2:${one.port}`,
      result: 'denied',
    });
    settings.adopt({ 'egress.allow': `${name}:${one.port}`, 'egress.deny': '*:1-443' });
    expect([egress.rejectionOfUrl(url), await call()]).toEqual([undefined, 'success']);
    settings.adopt(denied);
    for (let count = 0; count < 3; count += 1) expect(await call()).toBe('egress_denied');
    expect([one.hosts.length, one.sockets.length]).toEqual([1, 1]);
    settings.adopt({ 'egress.deny': name });
    expect(egress.rejectionOfUrl(url)).toContain('egress.deny');
  });
});

it.each(['A', 'SRV'])(
  'the last %s records stay in use while the name server fails, but not when it says that they are gone',
  async (type) => {
    const { one, dns, offer, call, succeed, succeedUntil, shown, events } = await scene(
      'http',
      OFTEN,
    );
    if (type === 'SRV') offer([[one, 0, 1]]);
    await succeed(1);
    dns.isBroken = true;
    await succeedUntil(() => events.length > 3);
    expect([events[0], shown()?.lookupError]).toEqual([
      'stale',
      expect.stringMatching(/^EAI_AGAIN /),
    ]);
    dns.isBroken = false;
    dns.hosts.clear();
    await expect.poll(() => call(), { interval: 2 }).toBe('dns');
  },
);

it('a call finds a service whose only address has changed since the last look-up', async () => {
  const { names, call } = await guardedCallers({ 'participants.addressRefreshMs': '1h' });
  const { port, hosts } = await instance('http', 3);
  const old = createServer((_request, response) => response.setHeader('connection', 'close').end());
  await listening(old, '127.0.0.4', port);
  names.set('pay.test', ['127.0.0.4']);
  expect(await call(`http://pay.test:${port}/in`)).toBe('success');
  old.close();
  names.set('pay.test', ['127.0.0.3']);
  expect([await call(`http://pay.test:${port}/in`), hosts.length]).toEqual(['success', 1]);
});

it('a reserve that has come back is found behind several addresses that stay away', async () => {
  const { one, offer, call } = await scene('http');
  const at = (number: number) => ({ ...one, address: `127.0.0.${number}` });
  offer([4, 5, 6, 7].map((number) => [at(number), number, 1]));
  expect(await call()).not.toBe('success');
  await instance('http', 7, one.port);
  expect([await call(), await call()]).toContain('success');
});

it('an address at which nobody listens does not hide the bad certificate of another', async () => {
  const { one, offer, call } = await scene('https');
  offer(
    [
      [one, 0, 1],
      [{ ...one, address: '127.0.0.4' }, 1, 1],
    ],
    'pay.test',
  );
  expect(await call()).toBe('tls');
});

it('a call that has gone elsewhere is not written to an address that connects late', async () => {
  const { one, point, succeed } = await scene('https');
  const slow = await listening(createTcpServer({ pauseOnConnect: true }), '127.0.0.4', one.port);
  point(4, 2);
  await succeed(1);
  let requestCount = 0;
  const late = createSecureServer({ cert: pemOf('server.pem'), key: pemOf('server-key.pem') });
  late.on('request', () => {
    requestCount += 1;
  });
  const secured = once(late, 'secureConnection');
  late.emit('connection', slow.sockets[0]);
  const [socket] = (await secured) as [Socket];
  await new Promise((resolve) => socket.on('close', resolve).setTimeout(200, () => socket.end()));
  expect([requestCount, one.hosts.length]).toEqual([0, 1]);
});

it('a call of gRPC goes to the reserve when the first choice is silent', async () => {
  const { one, offer, succeed } = await scene('grpc');
  offer([
    [await listening(createTcpServer(), '127.0.0.4', 0), 0, 1],
    [one, 1, 1],
  ]);
  await succeed(1);
});

it('a certificate must be for the service, and not for the host or the address of its SRV record', async () => {
  const { dns, names, offer, call } = await scene('https');
  const { port, hosts } = await instance('https', 1);
  offer([], 'pay.test');
  names.set('localhost', ['127.0.0.1']);
  dns.services.set('_pay._tcp.pay.test', [{ name: 'localhost', port, priority: 0, weight: 1 }]);
  expect([await call(), hosts]).toEqual(['tls', []]);
});

it('a node calls SRV names and dns:/// URLs, and a follower shows their addresses', async () => {
  const { dns, one, two, offer } = await scene('grpc');
  const dead = { ...one, address: '127.0.0.4' };
  const bySrv = offer([
    [one, 1, 3],
    [dead, 0, 7],
  ]);
  const cluster = await startCluster([1, 2], {
    'participants.nameServers': dns.address,
    'transactions.requestTimeoutMs': '30s',
  });
  onTestFinished(cluster.close);
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const byName = `dns:///pay.test:${one.port}/busi.Busi/TransIn`;
  const steps = [{ action: bySrv }, { action: byName }];
  const saga = {
    gid: 'g',
    trans_type: 'saga',
    protocol: 'grpc',
    steps,
    payloads: ['', ''],
    wait_result: true,
  };
  expect(await leader.submit(saga)).toMatchObject({ status: 200 });
  const show = (target: string) => follower.v1('GET /v1/targets/{target}', { target });
  expect((await show(bySrv)).addresses).toEqual([
    { address: `127.0.0.4:${one.port}`, health: 'unreachable', priority: 0, weight: 7 },
    { address: `127.0.0.2:${one.port}`, health: 'healthy', priority: 1, weight: 3 },
  ]);
  expect(await show(byName)).toMatchObject({
    target: `pay.test:${one.port}`,
    addresses: [one, two].map(({ address, port }) => ({ address: `${address}:${port}` })),
  });
  expect(await leader.metric('assent_discovery_events_total{event="unreachable"}')).toBe(1);
});
