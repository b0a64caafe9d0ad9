// A node's signatures, as a JWT library verifies them.

import { createHash } from 'node:crypto';
import { createLocalJWKSet, decodeProtectedHeader, type JSONWebKeySet, jwtVerify } from 'jose';
import { expect, it, onTestFinished } from 'vitest';
import {
  derivedKey,
  generateKey,
  parseKeys,
  serviceKeys,
} from '../../../../../src/shared/signature/keys.ts';
import { answerOk, startGrpcService } from '../../../../support/grpc-service.ts';
import { callerWith, service, via } from './fixture.ts';

const fileOf = (...keys: object[]) => ({ 'keys.json': JSON.stringify({ keys }) });
const digestOf = (body: Uint8Array): string =>
  createHash('sha256').update(body).digest('base64url');

it.each(['EdDSA', 'HS256'] as const)(
  'signs with %s what is sent, over HTTP, JSON-RPC and gRPC',
  async (alg) => {
    const [http, grpc] = [await service(), await startGrpcService(answerOk)];
    onTestFinished(() => grpc.close());
    const key = generateKey(alg);
    const { call, keys } = await callerWith([], fileOf(key));
    const over = { principals: ['shop', 'operator'], headers: { 'ASSENT-signature': 'passed on' } };
    const long = Buffer.from(JSON.stringify({ text: 'ü'.repeat(20_000) }));
    await call(`${http.url}/a b?c=d`, over);
    await call(`${http.url}/get`, { ...over, payload: Buffer.alloc(0) });
    await call(`${http.url}/?method=a`, { ...over, payload: long });
    await call(`${grpc.address}/busi.Busi/TransIn`, { ...over, type: 'workflow' });
    const received = [
      ...http.seen.map(({ headers, method, url, body }) => ({
        token: headers['assent-signature'],
        body,
        claims: { aud: http.url, method, path: url },
      })),
      ...grpc.seen.map(({ metadata, path, message }) => ({
        token: metadata.get('assent-signature').join(),
        body: message,
        claims: { aud: `grpc://${grpc.address}`, method: 'POST', path },
      })),
    ];
    expect(received).toHaveLength(4);
    expect(keys?.published.keys).toHaveLength(alg === 'EdDSA' ? 1 : 0);
    for (const { token, body, claims } of received) {
      const { payload } = await (alg === 'EdDSA'
        ? jwtVerify(String(token), createLocalJWKSet(keys?.published as JSONWebKeySet))
        : jwtVerify(
            String(token),
            Buffer.from(derivedKey(parseKeys({ keys: [key] })[0]!, claims.aud).k, 'base64url'),
          ));
      expect(payload).toMatchObject({
        ...claims,
        iss: 'cluster-1',
        sub: 'shop',
        others: ['operator'],
        gid: 'g',
        branch_id: '01',
        op: 'action',
        body_sha256: digestOf(body),
      });
    }
  },
);

it('signs a redirect anew, but never once it has left the origin or the path', async () => {
  const [own, other] = [await service(), await service()];
  const { call, keys } = await callerWith([], fileOf(generateKey()));
  await call(via(`${own.url}/a`, '/a/'));
  const published = createLocalJWKSet(keys?.published as JSONWebKeySet);
  const { payload } = await jwtVerify(String(own.sent('assent-signature')[1]), published);
  expect(payload['path']).toBe('/a/');
  await call(via(`${own.url}/a`, via(`${other.url}/a`, via(`${other.url}/a`, `${own.url}/a`))));
  expect([...other.sent('assent-signature'), own.sent('assent-signature')[3]]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  expect(own.seen[3]?.url).toBe('/a');
  await call(via(`${own.url}/ads/track`, via('/bank/refund', '/bank/refund/')));
  expect(own.sent('assent-signature').slice(4).map(Boolean)).toEqual([true, false, false]);
});

it('signs with the first key of the last file that could be used', async () => {
  const { url, sent } = await service();
  const [old, next] = [generateKey(), generateKey()];
  const { call, keys, write } = await callerWith([], fileOf(old, next));
  const whole = fileOf(next, old)['keys.json'];
  const problems = [];
  for (const text of [
    '',
    whole.slice(0, -9),
    fileOf({ ...next, d: undefined })['keys.json'],
    fileOf(...serviceKeys(parseKeys(fileOf(generateKey('HS256'))['keys.json']), [url]).keys)[
      'keys.json'
    ],
    `\ufeff${whole}\r\n`,
  ]) {
    write({ 'keys.json': text });
    keys?.reload('now');
    problems.push(keys?.problem?.replace(/.*\) /, ''));
    await call(`${url}/a`);
  }
  const notJson = 'cannot be used: it is not JSON';
  expect(problems).toEqual([
    notJson,
    notJson,
    'must begin with a private key',
    expect.stringContaining("a program's keys"),
    undefined,
  ]);
  const kids = sent('assent-signature').map((token) => decodeProtectedHeader(String(token)).kid);
  expect(kids).toEqual([old.kid, old.kid, old.kid, old.kid, next.kid]);
});
