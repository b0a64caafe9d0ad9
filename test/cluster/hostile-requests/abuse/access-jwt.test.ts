// Forged JWTs, and an identity provider that fails.

import { generateKeyPairSync } from 'node:crypto';
import { decodeJwt, SignJWT, UnsecuredJWT } from 'jose';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import {
  ADMIN_TOKEN,
  authorizerWith,
  bearer,
  STRICT,
} from '../../../unit/server/access/authorizers.ts';
import { testApi } from '../../../unit/server/fakes.ts';

const ROUTE = 'GET /v1/audit';
const MINUTE_MS = 60_000;

let provider: IdentityProvider;
beforeEach(async () => {
  provider = await IdentityProvider.start();
});
afterEach(() => provider.close());

it('IP1: forged JWTs all get the same 401, and make the node fetch nothing', async () => {
  const { app } = testApi({ flags: { ...STRICT, ...provider.flags } }).api;
  const answerTo = async (jwt: Promise<string> | string) => {
    const { statusCode, body } = await app.inject({
      url: '/v1/whoami',
      headers: bearer(await jwt),
    });
    return [statusCode, body];
  };
  const refusal = [401, (await answerTo('nonsense'))[1]];
  const claims = decodeJwt(await provider.sign());
  const { kid, publicKey } = provider.key;
  const pem = Buffer.from(publicKey.export({ type: 'spki', format: 'pem' }));
  const nowS = Math.floor(Date.now() / 1_000);
  for (const jwt of [
    new UnsecuredJWT(claims).encode(),
    new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid }).sign(pem),
    provider.sign({ aud: 'other' }),
    provider.sign({ iss: `${provider.issuer}/other` }),
    provider.sign({ exp: nowS - 31 }),
    provider.sign({ exp: undefined }),
    provider.sign({ padding: 'x'.repeat(100_000) }),
    provider.sign({}, { kid: '../../x' }),
    provider.sign({}, { jku: `${provider.issuer}/evil` }),
    provider.sign({}, { typ: 'logout+jwt' }),
  ]) {
    expect(await answerTo(jwt)).toEqual(refusal);
  }
  expect(provider.asked).toEqual([]);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  for (const jwt of [
    new SignJWT(claims).setProtectedHeader({ alg: 'ES256', kid }).sign(privateKey),
    provider.sign({ nbf: nowS + 3_600 }),
    provider.sign({ sub: undefined }),
  ]) {
    expect(await answerTo(jwt)).toEqual(refusal);
  }
  expect((await answerTo(provider.sign()))[0]).toBe(200);
});

it('while the provider is down its keys last an hour, and the admin token works on', async () => {
  const { ask, pass } = authorizerWith({ ...STRICT, ...provider.flags });
  const ada = bearer(await provider.sign());
  expect(await ask(ROUTE, ada)).toBe('ada');
  provider.isDown = true;
  pass(59 * MINUTE_MS);
  expect(await ask(ROUTE, ada)).toBe('ada');
  pass(2 * MINUTE_MS);
  expect(await ask(ROUTE, ada)).toBe('PROVIDER_DOWN');
  expect(await ask(ROUTE, bearer(ADMIN_TOKEN))).toBe('bootstrap');
  provider.isDown = false;
  pass(MINUTE_MS);
  expect(await ask(ROUTE, ada)).toBe('ada');
});

it('a new key is fetched at most every 30 seconds (IP2), and the one that it replaces ends', async () => {
  const { ask, pass } = authorizerWith(provider.flags);
  const old = bearer(await provider.sign());
  expect(await ask(ROUTE, old)).toBe('ada');
  provider.replaceKey();
  const fresh = bearer(await provider.sign());
  expect(await ask(ROUTE, fresh)).toBe('UNAUTHENTICATED');
  pass(MINUTE_MS);
  expect([await ask(ROUTE, fresh), await ask(ROUTE, old)]).toEqual(['ada', 'UNAUTHENTICATED']);
  expect(await ask('POST /api/dtmsvr/submit', old)).toBe('UNAUTHENTICATED');
  expect(provider.asked.filter((path) => path === '/keys')).toHaveLength(2);
});

it('a JWT that was accepted ends when it expires', async () => {
  const exp = Math.floor(Date.now() / 1_000) + 20;
  const { ask, pass } = authorizerWith(provider.flags);
  const ada = bearer(await provider.sign({ exp }));
  expect(await ask(ROUTE, ada)).toBe('ada');
  pass(50_000);
  expect(await ask(ROUTE, ada)).toBe('UNAUTHENTICATED');
});

it('a provider is not asked if the egress policy refuses it', async () => {
  const { ask } = authorizerWith({ ...provider.flags, 'egress.deny': '127.0.0.1' });
  expect(await ask(ROUTE, bearer(await provider.sign()))).toBe('PROVIDER_DOWN');
  expect(provider.asked).toEqual([]);
});
