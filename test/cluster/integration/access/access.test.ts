// Tokens, logins and limits on three real nodes under the strict profile.

import { once } from 'node:events';
import { connect } from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import { credentials, status as Status } from '@grpc/grpc-js';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { grpcCallOf, grpcMethods } from '../../../support/dtm-grpc.ts';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import {
  authorizerWith,
  bearer,
  STRICT,
  type Texts,
} from '../../../unit/server/access/authorizers.ts';
import {
  ADMIN,
  grpcAt,
  loginAt,
  recordsAt,
  send,
  tokenAt,
} from '../../../unit/server/access/clients.ts';
import {
  type RealCluster,
  type RealNode,
  startCluster,
  until,
} from '../../../unit/server/real-nodes.ts';
import { newAuthority, PemFiles } from '../lib/ca.ts';

const SUBMIT = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit']!;

let provider: IdentityProvider;
let cluster: RealCluster;
let one: RealNode;
let two: RealNode;

beforeAll(async () => {
  provider = await IdentityProvider.start();
  cluster = await startCluster([1, 2, 3], {
    ...STRICT,
    ...provider.flags,
    'api.grpcReflection': 'true',
    'api.operationTimeoutMs': '30s',
    'security.trustedProxies': '127.0.0.1',
    'security.failedLoginsPerMinute': '100000',
  });
  [one, two] = cluster.nodes as [RealNode, RealNode];
});
afterAll(async () => {
  await cluster.close();
  await provider.close();
});

function everywhere(headers: Texts) {
  return Promise.all(
    cluster.nodes.map(async (node) => (await send(node, 'GET /v1/whoami', headers)).status),
  );
}
function ends(headers: Texts): Promise<void> {
  return until(async () => (await everywhere(headers)).every((status) => status === 401));
}
function saga(gid: string, payload = '{}') {
  return { gid, trans_type: 'saga', steps: [{ action: '', compensate: '' }], payloads: [payload] };
}
function message(gid: string, payload?: string): Buffer {
  return SUBMIT.requestSerialize(grpcCallOf('submit', saga(gid, payload)).message);
}
async function setForTest(
  values: Readonly<Record<string, string>>,
  headers: Texts = {},
): Promise<void> {
  await one.v1('POST /v1/settings', { values }, { ...ADMIN, ...headers });
  onTestFinished(async () => {
    await one.v1('POST /v1/settings/rollback', { version: 0 }, ADMIN);
    for (const node of cluster.nodes) await node.v1('GET /v1/settings/history', {}, ADMIN);
  });
}

describe('a token', () => {
  it('works on every node at once, overlaps with its successor, and ends when it is revoked', async () => {
    const name = 'ada';
    const rotate = async (graceMs: number) =>
      bearer((await two.v1('POST /v1/tokens/{name}/rotate', { name, graceMs }, ADMIN)).secret);
    const first = await tokenAt(one, { name, role: 'operator', expiresInMs: 3_600_000 });
    expect(await everywhere(first)).toEqual([200, 200, 200]);
    const second = await rotate(600_000);
    expect([...(await everywhere(second)), ...(await everywhere(first))]).toEqual(
      Array(6).fill(200),
    );
    const third = await rotate(1);
    await ends(first);
    await ends(second);
    const { token } = await one.v1('POST /v1/tokens/{name}/revoke', { name, dryRun: true }, ADMIN);
    expect(token.expiresAtMs).toBe(Number(token.rotatedAtMs) + 3_600_000);
    expect(await everywhere(third)).toEqual([200, 200, 200]);
    await one.v1('POST /v1/tokens/{name}/revoke', { name }, ADMIN);
    await ends(third);
    const actions = (await recordsAt(two, { action: 'token', subject: name })).map(
      ({ action }) => action,
    );
    expect(actions).toEqual(['token.create', 'token.rotate', 'token.rotate', 'token.revoke']);
  });

  it('is refused if its name is taken or reserved, or if its prefix would not confine it', async () => {
    await ends(await tokenAt(one, { name: 'brief', role: 'viewer', expiresInMs: 1 }));
    await expect(tokenAt(two, { name: 'brief', role: 'admin' })).rejects.toMatchObject({
      status: 422,
    });
    await expect(tokenAt(one, { name: 'bootstrap', role: 'admin' })).rejects.toMatchObject({
      status: 400,
    });
    await expect(tokenAt(one, { name: 'v', role: 'viewer', gidPrefix: 'v' })).rejects.toMatchObject(
      { status: 400 },
    );
  });

  it('confines a service in all three protocols', async () => {
    const shop = await tokenAt(one, { name: 'shop', role: 'service', gidPrefix: 'shop-' });
    for (const node of [one, two]) {
      const { gid } = JSON.parse((await send(node, 'GET /api/dtmsvr/newGid', shop)).text) as {
        gid: string;
      };
      expect((await send(node, 'POST /api/dtmsvr/submit', shop, saga(gid))).status).toBe(200);
      const rpc = (headers: Texts, params: object) =>
        send(node, 'POST /api/json-rpc', headers, {
          jsonrpc: '2.0',
          id: '1',
          method: 'submit',
          params,
        });
      expect((await rpc({}, saga(gid))).status).toBe(401);
      expect((await rpc(shop, saga(`${gid}r`))).text).toContain('"error":null');
      expect((await rpc(shop, saga('bank-1'))).text).toContain('FORBIDDEN');
      const call = grpcAt(node);
      expect(
        await call(SUBMIT.path, { ...shop, origin: 'https://shop.example' }, message(`${gid}g`)),
      ).toBeNull();
      expect((await call(SUBMIT.path, shop, message('bank-1')))?.code).toBe(
        Status.PERMISSION_DENIED,
      );
      expect((await call('/dtmgimp.Dtm/DeleteTopic', shop))?.code).toBe(Status.PERMISSION_DENIED);
    }
  });

  it('takes its logins and its streams with it', async () => {
    const login = await loginAt(one, await tokenAt(one, { name: 'screen', role: 'viewer' }));
    const stream = await fetch(`http://127.0.0.1:${two.config.listen.httpPort}/v1/events`, {
      headers: login,
    });
    await one.v1('POST /v1/tokens/{name}/revoke', { name: 'screen' }, ADMIN);
    expect(await stream.text()).toContain('event: cluster');
    await ends(login);
  });

  it('does not outlive its revocation in a request that waits behind a stream', async () => {
    const { authorization = '' } = await tokenAt(one, { name: 'patient', role: 'admin' });
    const rest = `HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n`;
    const socket = connect(one.config.listen.httpPort, '127.0.0.1');
    socket.write(`GET /v1/events ${rest}\r\nGET /api/dtmsvr/all ${rest}Connection: close\r\n\r\n`);
    await once(socket, 'readable');
    const answers = textOf(socket);
    await one.v1('POST /v1/tokens/{name}/revoke', { name: 'patient' }, ADMIN);
    expect((await answers).match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(['200', '401']);
  });
});

describe('a client without credentials', () => {
  it('cannot take the places of others by logins whose bodies never come', async () => {
    const own = await startCluster([1], { ...STRICT, 'api.inflightRequestsMax': '4' });
    const [node] = own.nodes as [RealNode];
    const sockets = Array.from({ length: 6 }, () =>
      connect(node.config.listen.httpPort, '127.0.0.1'),
    );
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      await own.close();
    });
    for (const socket of sockets)
      socket.write('POST /v1/login/oidc HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n');
    expect(String(await Promise.race(sockets.map((socket) => once(socket, 'data'))))).toContain(
      'OVERLOADED',
    );
    expect((await send(node, 'GET /v1/whoami', ADMIN)).status).toBe(200);
    const other = connect({
      port: node.config.listen.httpPort,
      host: '127.0.0.1',
      localAddress: '127.0.0.2',
    });
    sockets.push(other);
    other.write('GET /v1/login HTTP/1.1\r\nHost: localhost\r\n\r\n');
    expect(String(await once(other, 'data'))).toMatch(/^HTTP\/1.1 200/);
  });

  it('can send only a short body', async () => {
    const body = { code: 'x'.repeat(20_000), state: 'x' };
    expect((await send(one, 'POST /v1/login/oidc/finish', {}, body)).headers['assent-code']).toBe(
      'BODY_TOO_LARGE',
    );
  });

  it('AZ1: is answered before it has sent its body', async () => {
    const socket = connect(one.config.listen.httpPort, '127.0.0.1');
    socket.write(
      'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n',
    );
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 401.*connection: close/s);
    socket.destroy();
  });

  it('gets only the health over gRPC, and a status for each refused call, however long', async () => {
    const call = grpcAt(one);
    const long = message('long', 'x'.repeat(200_000));
    for (let at = 0; at < 30; at += 1)
      expect((await call(SUBMIT.path, {}, long))?.code).toBe(Status.UNAUTHENTICATED);
    expect(
      (await call('/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo'))?.code,
    ).toBe(Status.UNAUTHENTICATED);
    expect(await call('/grpc.health.v1.Health/Check')).toBeNull();
    // This one waits with its message while the JWT is checked.
    expect(
      await call(SUBMIT.path, bearer(await provider.sign({ roles: ['programs'] })), long),
    ).toBeNull();
  });
});

describe('a login', () => {
  async function begin() {
    const { cookie, text } = await send(one, 'POST /v1/login/oidc');
    return {
      browser: { cookie },
      back: await provider.visit((JSON.parse(text) as { url: string }).url),
    };
  }
  const finish = (browser: Texts, back: object) =>
    send(two, 'POST /v1/login/oidc/finish', browser, back);

  it('is valid on every node but only for /v1, cannot renew itself, and ends with the logout', async () => {
    const login = await loginAt(one, ADMIN);
    expect(await everywhere(login)).toEqual([200, 200, 200]);
    expect((await send(one, 'GET /api/dtmsvr/all', login)).status).toBe(401);
    expect((await send(one, 'POST /v1/login', login)).status).toBe(400);
    expect((await send(two, 'POST /v1/logout', login)).cookie).toBe('assent-login=');
    await ends(login);
    await until(
      async () => (await recordsAt(one, { action: 'login', actor: 'bootstrap' })).length === 2,
    );
  });

  it('has a cookie that scripts and other sites cannot use', async () => {
    const { headers } = await send(one, 'POST /v1/login', {
      ...ADMIN,
      'x-forwarded-proto': 'https',
    });
    expect(headers['set-cookie']?.[0]).toMatch(
      /^__Host-assent-login=\w{64}; Max-Age=28800; Path=\/; HttpOnly; SameSite=Strict; Secure$/,
    );
  });

  it('by OIDC can begin on one node and end on another, once', async () => {
    expect(await one.v1('GET /v1/login')).toEqual({ profile: 'strict', ways: ['token', 'oidc'] });
    provider.person = { email: 'ada@example.com', email_verified: true };
    const { browser, back } = await begin();
    const { cookie } = await finish(browser, back);
    expect((await one.v1('GET /v1/whoami', {}, { cookie })).actor).toMatchObject({
      name: 'ada@example.com',
      roles: ['operator'],
    });
    expect((await finish(browser, back)).status).toBe(401);
  });

  it('by OIDC can be ended by an admin, and by nobody else', async () => {
    provider.person = { email: 'eve@example.com', email_verified: true };
    const { browser, back } = await begin();
    const { cookie } = await finish(browser, back);
    expect((await send(one, 'GET /v1/logins', { cookie })).status).toBe(403);
    const { logins } = await one.v1('GET /v1/logins', {}, ADMIN);
    const { id, ...login } = logins.find(({ name }) => name === 'eve@example.com')!;
    expect(login).toMatchObject({ method: 'jwt', roles: ['operator'] });
    await one.v1('POST /v1/logins/{id}/revoke', { id, dryRun: true }, ADMIN);
    expect(await everywhere({ cookie })).toEqual([200, 200, 200]);
    await one.v1('POST /v1/logins/{id}/revoke', { id }, ADMIN);
    await ends({ cookie });
    expect(await recordsAt(one, { action: 'login.revoke' })).toMatchObject([
      { subject: 'eve@example.com' },
    ]);
    expect((await send(one, `POST /v1/logins/${id}/revoke`, ADMIN, {})).status).toBe(404);
  });

  it('by OIDC has the role that the settings give now', async () => {
    const flags = { ...STRICT, ...provider.flags };
    const own = await startCluster([1], flags);
    onTestFinished(() => own.close());
    let [node] = own.nodes as [RealNode];
    provider.person = { roles: ['on-call'] };
    const restart = async (jwtRoles: string) => {
      await node.node.stop();
      node = await own.startAnother({ ...flags, 'security.jwtRoles': jwtRoles }, node);
      await until(async () => node.node.isReady);
    };
    await restart('on-call=admin');
    const begun = await send(node, 'POST /v1/login/oidc');
    const back = await provider.visit((JSON.parse(begun.text) as { url: string }).url);
    const { cookie } = await send(
      node,
      'POST /v1/login/oidc/finish',
      { cookie: begun.cookie },
      back,
    );
    await restart('on-call=viewer,others=admin');
    expect((await node.v1('GET /v1/whoami', {}, { cookie })).actor.roles).toEqual(['viewer']);
    await restart('others=admin');
    expect((await send(node, 'GET /v1/whoami', { cookie })).status).toBe(401);
  });

  it('by OIDC takes neither the state nor the code of another browser', async () => {
    const [own, other] = [await begin(), await begin()];
    expect((await finish({}, own.back)).status).toBe(401);
    expect((await finish(own.browser, { ...own.back, state: other.back.state })).status).toBe(401);
    expect((await finish(own.browser, { ...own.back, code: other.back.code })).status).toBe(401);
  });

  it.each([
    [{ nonce: 'other' }, 401],
    [{ aud: 'assent' }, 401],
    [{ azp: 'other' }, 401],
    [{ roles: ['admin'] }, 403],
  ])('by OIDC is refused if the ID token has %o', async (claims, status) => {
    provider.person = claims;
    const { browser, back } = await begin();
    expect(await finish(browser, back)).toMatchObject({ status, cookie: '' });
  });
});

describe('the live settings of security', () => {
  it('are out of reach of an operator, also by a rollback', async () => {
    const operator = bearer(await provider.sign());
    await setForTest({ 'security.deniedAddresses': '10.6.6.6' });
    await two.v1('POST /v1/settings', { values: { 'logging.level': 'warn' } }, operator);
    await expect(
      two.v1('POST /v1/settings/rollback', { version: 0 }, operator),
    ).rejects.toMatchObject({ status: 403 });
  });

  it('cannot shut out the address that sets them, and hold for gRPC too', async () => {
    const values = { 'security.allowedAddresses': '10.1.0.0/16' };
    await expect(setForTest(values, { 'x-forwarded-for': '10.2.0.1' })).rejects.toThrow(
      'lock you out',
    );
    await setForTest(values, { 'x-forwarded-for': '10.1.0.1' });
    const call = grpcAt(two);
    await until(
      async () => (await call('/dtmgimp.Dtm/NewGid', ADMIN))?.code === Status.PERMISSION_DENIED,
    );
  });

  it('limit a rate in both servers, but leave /v1 to an admin', async () => {
    await setForTest({ 'security.actorRequestsPerSecond': '1' });
    const call = grpcAt(one);
    await until(
      async () => (await call('/dtmgimp.Dtm/NewGid', ADMIN))?.code === Status.RESOURCE_EXHAUSTED,
    );
    await expect
      .poll(() => send(one, 'GET /api/dtmsvr/newGid', ADMIN))
      .toMatchObject({ status: 429, headers: { 'retry-after': '1' } });
    expect(await everywhere(ADMIN)).toEqual([200, 200, 200]);
  });
});

it('an email address in a JWT gives a role only if the provider has verified it', async () => {
  const email = 'ada@example.com';
  const { ask } = authorizerWith({
    ...STRICT,
    ...provider.flags,
    'security.jwtRolesClaim': 'email',
    'security.jwtRoles': `${email}=admin`,
  });
  const askWith = async (isVerified: boolean) =>
    ask('GET /v1/tokens', bearer(await provider.sign({ email, email_verified: isVerified })));
  expect([await askWith(true), await askWith(false)]).toEqual([email, 'FORBIDDEN']);
});

it('anonymous changes beyond an allowance are carried out, but do not fill the audit log', async () => {
  const own = await startCluster([1], {
    ...STRICT,
    'security.profile': 'open',
    'api.operationTimeoutMs': '30s',
  });
  onTestFinished(own.close);
  const [node] = own.nodes as [RealNode];
  const subscribe = async (topic: string, headers: Texts = {}) => {
    const route = `GET /api/dtmsvr/subscribe?topic=${topic}&url=http://127.0.0.1:8081/in`;
    expect((await send(node, route, headers)).status).toBe(200);
  };
  for (let round = 0; round < 10; round += 1)
    await Promise.all(Array.from({ length: 25 }, (_, at) => subscribe(`t${round}-${at}`)));
  await subscribe('named', ADMIN);
  const records = await recordsAt(node, { action: 'topic' });
  expect(records).toHaveLength(241);
  expect(records.at(-1)?.subject).toBe('named');
  await until(async () => (await recordsAt(node, { action: 'audit.omit' })).length > 0);
});

it('a client certificate gives its role over HTTPS and gRPC, but not to a step of a transaction', async () => {
  const { api, client, peer } = newAuthority();
  const { flags } = new PemFiles('tls', api);
  const own = await startCluster([1], STRICT);
  onTestFinished(own.close);
  await own.nodes[0]?.node.stop();
  const node = await own.startAnother(
    { ...flags, 'security.certificateRoles': 'CN:client=viewer,DNS:client=service' },
    own.nodes[0],
  );
  const whoami = async (pems: typeof client, headers: Texts = {}) => {
    const dispatcher = new Agent({ connect: pems });
    const { body } = await request(`https://127.0.0.1:${node.config.listen.httpPort}/v1/whoami`, {
      dispatcher,
      headers,
    });
    return body.json().finally(() => dispatcher.close());
  };
  expect(await whoami(client)).toMatchObject({
    actor: { name: 'CN:client', roles: ['viewer', 'service'] },
  });
  expect(await whoami(peer)).toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(await whoami(client, { 'assent-call': '1' })).not.toHaveProperty('actor');
  const call = grpcAt(
    node,
    credentials.createSsl(
      Buffer.from(client.ca),
      Buffer.from(client.key),
      Buffer.from(client.cert),
    ),
  );
  expect(await call('/dtmgimp.Dtm/NewGid')).toBeNull();
  expect((await call('/dtmgimp.Dtm/DeleteTopic'))?.code).toBe(Status.PERMISSION_DENIED);
});

it('a node that starts without a majority takes the token of its settings, and those in its state', async () => {
  const viewer = await tokenAt(one, { name: 'late', role: 'viewer' });
  // Without a majority a node cannot know what of its log is committed, so only the state on its disk counts.
  const indexOf = async (kind: string) => {
    const { text } = await send(one, 'GET /metrics', viewer);
    return Number(new RegExp(`^assent_store_${kind}_index (.*)`, 'm').exec(text)?.[1]);
  };
  const applied = await indexOf('applied');
  await expect.poll(() => indexOf('flushed')).toBeGreaterThanOrEqual(applied);
  await Promise.all(cluster.nodes.map(({ node }) => node.stop()));
  const alone = await cluster.startAnother({}, one);
  expect((await alone.v1('GET /v1/whoami', {}, ADMIN)).permissions).toContain('cluster:admin');
  expect((await send(alone, 'GET /metrics', viewer)).status).toBe(200);
});
