// Credentials reach their target and nothing else, and never come back in an outcome.

import { createServer } from 'node:https';
import { TLSSocket } from 'node:tls';
import { ServerCredentials, status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { errorKindOf } from '../../../../../src/engine/descriptions/index.ts';
import { answerOk, answerStatus, startGrpcService } from '../../../../support/grpc-service.ts';
import { pemOf, served } from '../../../../support/guarded-callers.ts';
import { IDENTITY } from '../../../../support/secure-callers.ts';
import { callerWith, service, via } from './fixture.ts';

const KEY = 'sk_live/0123456789+abc=';
const FILES = { key: `${KEY}\n` };
const WITH_KEY = { tokens: ['shop'], headers: { 'X-Key': { file: 'key' } } };

describe('headers', () => {
  it('replace those of the transaction, over HTTP, JSON-RPC and gRPC', async () => {
    const [http, grpc] = [await service(), await startGrpcService(answerOk)];
    onTestFinished(() => grpc.close());
    const headers = {
      Authorization: { prefix: 'Bearer', file: 'key' },
      'X-Other': { env: 'API_KEY' },
      Version: { value: '2' },
    };
    const { call } = await callerWith(
      [http.url, grpc.address].map((target) => ({ target, tokens: ['shop'], headers })),
      FILES,
    );
    for (const url of [
      `${http.url}/a`,
      `${http.url}/?method=a`,
      `${grpc.address}/busi.Busi/TransIn`,
    ])
      expect((await call(url, { headers: { AUTHORIZATION: 'stored' } })).kind).toBe('success');
    const sent = { authorization: `Bearer ${KEY}`, 'x-other': 'key-from-variable', version: '2' };
    expect([...http.seen.map((one) => one.headers), grpc.seen[0]?.metadata.getMap()]).toMatchObject(
      [sent, sent, sent],
    );
  });

  it.each([
    ['Authorization', 'Token', 'Token '],
    ['authorization', 'Zoho-oauthtoken', 'Zoho-oauthtoken '],
    ['Authorization', 'Token token=', 'Token token='],
    ['Authorization', 'sk_', 'sk_'],
    ['X-Key', 'live', 'live'],
  ])('%s with the prefix "%s" begins with "%s"', async (name, prefix, start) => {
    const { url, sent } = await service();
    const headers = { [name]: { prefix, file: 'key' } };
    await (await callerWith([{ ...WITH_KEY, target: url, headers }], FILES)).call(url);
    expect(sent(name.toLowerCase())).toEqual([start + KEY]);
  });

  it('stay under their prefix, however the URL is spelled (scope.ts CR1, scope.ts CR2)', async () => {
    const { url, seen } = await service();
    const { call } = await callerWith([{ ...WITH_KEY, target: url, pathPrefix: '/v1/' }], FILES);
    const inside = ['/v1', '/v1/a', '/v2/../v1/a', '/%761/a', '/v1/a%2Fb', '/v1?a=/../b'];
    const outside = [
      '/v10',
      '/V1/a',
      '/v1/../a',
      '/v1/%2e%2E/a',
      '/v1/..%2fa',
      '/v1%2Fa',
      '/v1/..;/a',
      '/v1/%252e%252e/a',
      '/v1/..%5Ca',
      '/v1\\..\\a',
      '//v1/a',
      '/a?/v1/',
    ];
    const got: string[] = [];
    for (const path of [...inside, ...outside]) {
      await call(url + path);
      if (seen.at(-1)?.headers['x-key'] === KEY) got.push(path);
    }
    expect(seen).toHaveLength(inside.length + outside.length);
    expect(got).toEqual(inside);
  });

  it('of a wider prefix do not reach a narrower one that is for other tokens (scope.ts CR1, scope.ts CR2)', async () => {
    const { url, sent } = await service();
    const narrow = {
      target: url,
      pathPrefix: '/v1/refunds',
      headers: { 'X-Key': { env: 'API_KEY' } },
    };
    const { call } = await callerWith(
      [
        { ...WITH_KEY, target: url },
        { ...narrow, tokens: ['billing'] },
      ],
      FILES,
    );
    for (const path of [
      '/v1/refunds',
      '/v1/Refunds',
      '/v1//refunds',
      '/v1/refunds;a',
      '/v1%2Frefunds',
      '/v1/refunds.json',
    ])
      await call(url + path);
    await call(`${url}/v1/refunds/1`, { principals: ['billing'] });
    await call(`${url}/v1/charges.json`);
    expect(sent('x-key')).toEqual([...Array<undefined>(6), 'key-from-variable', KEY]);
  });

  it('need every principal to be allowed, and say why they were withheld (scope.ts CR3)', async () => {
    const { url, sent } = await service((_seen, response) => response.writeHead(401).end('who?'));
    const open = { ...WITH_KEY, target: url, pathPrefix: '/open', tokens: ['*'] };
    const { call } = await callerWith([{ ...WITH_KEY, target: url }, open], FILES);
    const reasons = [
      [{ principals: ['other'] }, 'they are not for other'],
      [{ principals: ['shop', 'other'] }, 'they are not for shop together with other'],
      [{ principals: undefined }, 'the token that created the transaction is not recorded'],
      [{ principals: [] }, 'the token that created the transaction is not recorded'],
      [{ headers: { host: '127.0.0.1:8' } }, 'the transaction sets the header host'],
    ] as const;
    for (const [over, why] of reasons) {
      expect(await call(`${url}/a`, over)).toMatchObject({
        kind: 'unknown',
        detail: expect.stringContaining(`withheld, because ${why}): who?`) as string,
      });
    }
    await call(`${url}/open`, { principals: undefined });
    expect(sent('x-key')).toEqual([...reasons.map(() => undefined), KEY]);
  });

  it('do not move a keyed call to another account when a token joins (scope.ts CR6)', async () => {
    const { url, sent } = await service();
    const shared = { target: url, tokens: ['*'], headers: { 'X-Key': { env: 'API_KEY' } } };
    const { call } = await callerWith([{ ...WITH_KEY, target: url }, shared], FILES);
    for (const principals of [['shop'], ['shop', 'other'], ['other', 'shop']])
      await call(url, { protocol: 'http', plainMethod: 'POST', principals });
    await call(url, { principals: ['shop', 'other'] });
    expect(sent('x-key')).toEqual([KEY, undefined, 'key-from-variable', 'key-from-variable']);
  });

  it('follow a redirect only within their scope, and no redirect gains them', async () => {
    const [own, other] = [await service(), await service()];
    const { call } = await callerWith([{ ...WITH_KEY, target: own.url, pathPrefix: '/v1' }], FILES);
    await call(via(`${own.url}/v1/a`, '/v1/b'));
    expect(own.sent('x-key')).toEqual([KEY, KEY]);
    await call(via(`${own.url}/v1/a`, '/public'));
    await call(via(`${own.url}/v1/a`, via(`${other.url}/v1/a`, `${own.url}/v1/b`)));
    await call(via(`${other.url}/a`, `${own.url}/v1/b`));
    expect(own.sent('x-key').slice(2)).toEqual([KEY, undefined, KEY, undefined, undefined]);
    expect(other.sent('x-key')).toEqual([undefined, undefined]);
  });
});

describe('an outcome', () => {
  it.each([
    [200, KEY, '[redacted header x-key]'],
    [409, `{"error":"bad key ${KEY.replace('/', '\\/')}"}`, '{"error":"bad key [redacted]"}'],
    [500, `a=${encodeURIComponent(KEY)}&b=${KEY}`, ': a=[redacted]&b=[redacted]'],
    [500, `${'x'.repeat(4_096 - 12)}${KEY}`, 'xx[redacted]'],
  ])('of status %i has no secret that the service echoes (CC4)', async (code, body, end) => {
    const { url } = await service((_seen, response) =>
      response.writeHead(code, { 'retry-after': KEY }).end(body),
    );
    const { call } = await callerWith([{ ...WITH_KEY, target: url }], FILES);
    const outcome = await call(`${url}/a`);
    expect('detail' in outcome && outcome.detail.slice(-end.length)).toBe(end);
    expect(JSON.stringify(outcome)).not.toContain('sk_live');
  });

  it('keeps the value of a header with secret: false', async () => {
    const { url } = await service(({ headers }, response) => response.end(headers['x-account']));
    const headers = { 'X-Account': { env: 'API_KEY', secret: false } };
    const { call } = await callerWith([{ ...WITH_KEY, target: url, headers }]);
    expect(await call(url)).toMatchObject({ detail: 'key-from-variable' });
  });

  it('of gRPC has none either (CC4)', async () => {
    const grpc = await startGrpcService(answerStatus(status.ABORTED, `bad ${KEY}`));
    onTestFinished(() => grpc.close());
    const { call } = await callerWith([{ ...WITH_KEY, target: grpc.address }], FILES);
    expect(await call(`${grpc.address}/busi.Busi/TransIn`)).toMatchObject({
      kind: 'failure',
      detail: 'bad [redacted]',
    });
  });

  it('is unknown after a 401, whatever its body says (CC5)', async () => {
    const { url } = await service((_seen, response) =>
      response.writeHead(401).end('{"dtm_result":"FAILURE"}'),
    );
    const { call } = await callerWith([{ ...WITH_KEY, target: url, pathPrefix: '/v1' }], FILES);
    expect((await call(`${url}/a`)).kind).toBe('failure');
    expect((await call(`${url}/v1`)).kind).toBe('unknown');
  });
});

describe('OAuth 2', () => {
  const entryOf = (target: string, tokenUrl: string) => ({
    target,
    tokens: ['shop'],
    oauth2: { tokenUrl, clientId: 'my shop', clientSecret: { file: 'key' }, scope: 'pay' },
  });

  it('shares one token, gets another after a 401, and keeps it out of outcomes', async () => {
    const issuer = await service((_seen, response) =>
      response.end(
        JSON.stringify({ access_token: `access-token-${issuer.seen.length}`, expires_in: 3_600 }),
      ),
    );
    let accepted = 'Bearer access-token-1';
    const { url } = await service(({ headers }, response) =>
      response.writeHead(headers.authorization === accepted ? 200 : 401).end(headers.authorization),
    );
    const { call } = await callerWith([entryOf(url, issuer.url)], FILES);
    const burst = () => Promise.all([1, 2, 3].map(() => call(`${url}/a`)));
    const success = { kind: 'success', detail: 'Bearer [redacted header authorization]' };
    expect(await burst()).toMatchObject([success, success, success]);
    accepted = 'Bearer access-token-2';
    expect((await burst()).map(({ kind }) => kind)).toEqual(['unknown', 'unknown', 'unknown']);
    expect(await burst()).toMatchObject([success, success, success]);
    const basic = `Basic ${btoa(`my+shop:${encodeURIComponent(KEY)}`)}`;
    expect(issuer.sent('authorization')).toEqual([basic, basic]);
    expect(issuer.seen[0]?.body.toString()).toBe('grant_type=client_credentials&scope=pay');
  });

  it.each([
    ['a reload', {}, ''],
    [
      'insufficient_scope in a header',
      { 'www-authenticate': 'Bearer error="insufficient_scope"' },
      '',
    ],
    ['insufficient_scope in the body', {}, '{"error":"insufficient_scope"}'],
  ])('gets a token with a new permission after %s', async (cause, refusal, body) => {
    const issuer = await service((_seen, response) =>
      response.end(JSON.stringify({ access_token: `access-token-${issuer.seen.length}` })),
    );
    const { url } = await service(({ headers }, response) =>
      headers.authorization?.endsWith('2')
        ? response.end()
        : response.writeHead(403, refusal).end(body),
    );
    const { call, store } = await callerWith([entryOf(url, issuer.url)], FILES);
    expect((await call(url)).kind).toBe('unknown');
    if (cause === 'a reload') {
      store.reload('whenSettled');
      expect((await call(url)).kind).toBe('unknown');
      store.reload('now');
    }
    expect((await call(url)).kind).toBe('success');
  });

  it('sends nothing and refuses nothing without a token (CC5)', async () => {
    const issuer = await service((_seen, response) =>
      response.writeHead(409).end(`{"error":"invalid_client","dtm_result":"FAILURE","a":"${KEY}"}`),
    );
    const { url, seen } = await service();
    const { call, logger } = await callerWith([entryOf(url, issuer.url)], FILES);
    // A keyed call that never asks counts as never sent (scheduler/keyed-calls.ts).
    const mayWrite = vi.fn(() => true);
    const outcome = await call(`${url}/a`, {}, mayWrite);
    expect(mayWrite).not.toHaveBeenCalled();
    const detail = `no access token, so nothing was sent: the token endpoint at ${issuer.url} answered 409 (invalid_client)`;
    expect(outcome).toMatchObject({ kind: 'unknown', detail });
    expect(errorKindOf({ outcome: 'unknown', detail })).toBe('no_access_token');
    expect(seen).toEqual([]);
    expect(JSON.stringify(logger.records)).not.toContain('sk_live');
  });

  it('checks the lease after it has waited for a token', async () => {
    const issuer = await service((_seen, response) =>
      response.end('{"access_token":"access-token"}'),
    );
    const { url, seen } = await service();
    const { call } = await callerWith([entryOf(url, issuer.url)], FILES);
    const outcome = await call(`${url}/a`, {}, () => issuer.seen.length === 0);
    expect([outcome, seen]).toEqual([{ kind: 'notSent', reason: 'lease' }, []]);
  });
});

describe('a client certificate', () => {
  const clientCertificate = { certificatesFile: 'cert', privateKeyFile: 'key' };
  const pems = { cert: pemOf('client.pem'), key: pemOf('client-key.pem') };
  const ca = pemOf('authority.pem');

  it('is lent to no other call by a connection or a TLS session, and rotates', async () => {
    const options = { ...IDENTITY, ca, requestCert: true, rejectUnauthorized: false };
    const { port } = await served(
      createServer(options, ({ socket, url }, response) => {
        if (url?.startsWith('/close')) response.setHeader('connection', 'close');
        const peer = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
        response.end(peer?.toString() ?? 'none');
      }),
    );
    const target = `https://127.0.0.1:${port}`;
    const { call, write, store } = await callerWith(
      [{ target, tokens: ['shop'], clientCertificate }],
      pems,
    );
    for (const path of ['/close', '/keep', '/keep']) {
      expect(await call(target + path)).toMatchObject({ detail: pems.cert.trim() });
      expect(await call(target + path, { principals: ['other'] })).toMatchObject({
        detail: 'none',
      });
    }
    write({ cert: IDENTITY.cert });
    store.reload('now');
    expect(store.problem).toContain('mismatch');
    expect(await call(`${target}/keep`)).toMatchObject({ detail: pems.cert.trim() });
    write({ key: IDENTITY.key });
    store.reload('now');
    expect(await call(`${target}/keep`)).toMatchObject({ detail: IDENTITY.cert.trim() });
  });

  it('is shown to a gRPC service', async () => {
    const pair = { cert_chain: Buffer.from(IDENTITY.cert), private_key: Buffer.from(IDENTITY.key) };
    const credentials = ServerCredentials.createSsl(Buffer.from(ca), [pair], true);
    const grpc = await startGrpcService(answerOk, { credentials });
    onTestFinished(() => grpc.close());
    const { call } = await callerWith(
      [{ target: grpc.address, tokens: ['shop'], clientCertificate }],
      pems,
    );
    const url = `${grpc.address}/busi.Busi/TransIn`;
    expect((await call(url)).kind).toBe('success');
    expect((await call(url, { principals: ['other'] })).kind).toBe('unknown');
    expect(grpc.seen).toHaveLength(1);
  });
});
