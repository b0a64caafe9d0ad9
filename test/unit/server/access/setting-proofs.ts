// For settings.adapter.test.ts: each setting of access changes what a client is answered.

import { TLSSocket } from 'node:tls';
import { expect } from 'vitest';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import { startCluster } from '../real-nodes.ts';
import { ADMIN_TOKEN, authorizerWith, bearer, type Texts } from './authorizers.ts';

const WITH_ADMIN = { 'security.adminToken': ADMIN_TOKEN };

/** The second of two submits is answered so with this value, and otherwise without it. */
function answers(
  value: string,
  expected: string,
  headers: Texts = {},
  flags: Texts = {},
  route = 'POST /api/dtmsvr/submit',
) {
  const second = async (more: Texts): Promise<string> => {
    const { ask } = authorizerWith({ 'listen.host': '127.0.0.1', ...flags, ...more });
    await ask(route, headers);
    return ask(route, headers);
  };
  return {
    shows: async (path: string) => {
      expect(await second({ [path]: value })).toBe(expected);
      expect(await second({})).not.toBe(expected);
    },
  };
}

function withProvider(show: (provider: IdentityProvider, path: string) => Promise<void>) {
  return {
    shows: async (path: string) => {
      const provider = await IdentityProvider.start();
      await show(provider, path).finally(() => provider.close());
    },
  };
}

/** With this value, a JWT that has these claims is taken. */
function takes(value: string, claims: Readonly<Record<string, unknown>>) {
  return withProvider(async (provider, path) => {
    const { ask } = authorizerWith({
      ...provider.flags,
      'security.jwksUrl': `${provider.issuer}/keys`,
      [path]: value,
    });
    expect(await ask('GET /v1/audit', bearer(await provider.sign(claims)))).toBe('ada');
  });
}

function tellsProvider(value: string, field: string) {
  return withProvider(async (provider, path) => {
    const url = await authorizerWith({
      ...provider.flags,
      [path]: value,
    }).authorizer.identities.jwts.loginUrl('s');
    expect(new URL(url as string).searchParams.get(field)).toBe(value);
  });
}

export const ACCESS_PROOFS = {
  'security.profile': {
    shows: async (path: string) => {
      const ask = (flags: Texts) =>
        authorizerWith({ 'listen.host': '127.0.0.1', ...flags }).ask(
          'POST /api/dtmsvr/submit',
          {},
          '127.0.0.1',
        );
      expect([await ask({}), await ask({ [path]: 'strict' })]).toEqual([
        'anonymous',
        'UNAUTHENTICATED',
      ]);
    },
  },
  'security.trustedNetworks': answers('10.0.0.0/8', 'anonymous'),
  'security.localAdmins': {
    shows: async (path: string) => {
      const ask = (value: string, objection?: string) =>
        authorizerWith({ [path]: value }, objection).ask('GET /v1/tokens', {}, '127.0.0.1');
      expect([await ask('owner'), await ask('none')]).toEqual(['local', 'UNAUTHENTICATED']);
      expect([await ask('all', 'no'), await ask('owner', 'no')]).toEqual([
        'local',
        'UNAUTHENTICATED',
      ]);
    },
  },
  'security.adminToken': answers(
    `${'a'.repeat(32)},${ADMIN_TOKEN}`,
    'bootstrap',
    bearer(ADMIN_TOKEN),
  ),
  'security.allowedHosts': answers('assent.example', 'WRONG_HOST', { host: 'other.example' }),
  'security.allowedAddresses': answers('10.1.0.0/16', 'FORBIDDEN'),
  'security.deniedAddresses': answers('10.0.0.1', 'FORBIDDEN'),
  'security.trustedProxies': answers(
    '10.0.0.1',
    'FORBIDDEN',
    { 'x-forwarded-for': '10.9.9.9' },
    { 'security.deniedAddresses': '10.9.9.9' },
  ),
  'security.actorRequestsPerSecond': answers('1', 'RATE_LIMITED', bearer(ADMIN_TOKEN), WITH_ADMIN),
  'security.addressRequestsPerSecond': answers('1', 'RATE_LIMITED'),
  'security.failedLoginsPerMinute': answers(
    '1',
    'RATE_LIMITED',
    bearer('wrong'),
    {},
    'POST /v1/login',
  ),
  'security.jwtIssuer': takes('https://other.example', { iss: 'https://other.example' }),
  'security.jwtAudience': takes('other', { aud: ['third', 'other'] }),
  'security.jwtRolesClaim': takes('realm.groups', { roles: [], realm: { groups: ['owners'] } }),
  'security.jwtNameClaim': takes('upn', { sub: 'opaque', upn: 'ada' }),
  'security.jwtRoles': takes('night shift=operator', { roles: 'night shift' }),
  'security.jwksUrl': withProvider(async (provider, path) => {
    const { ask } = authorizerWith({ ...provider.flags, [path]: `${provider.issuer}/elsewhere` });
    await ask('GET /v1/audit', bearer(await provider.sign()));
    expect(provider.asked).toEqual(['/elsewhere']);
  }),
  'security.oidcClientId': tellsProvider('other', 'client_id'),
  'security.oidcRedirectUrl': tellsProvider('https://assent.example/back', 'redirect_uri'),
  'security.oidcScopes': tellsProvider('openid groups', 'scope'),
  'security.oidcClientSecret': withProvider(async (provider, path) => {
    const logIn = async (flags: Texts) => {
      const { jwts } = authorizerWith({ ...provider.flags, ...flags }).authorizer.identities;
      return jwts.finishLogin('s', await provider.visit((await jwts.loginUrl('s')) as string));
    };
    expect(await logIn({})).toMatchObject({ name: 'ada' });
    expect(await logIn({ [path]: 'wrong' })).toMatchObject({ code: 'UNAUTHENTICATED' });
  }),
  'security.certificateRoles': {
    shows: async (path: string) => {
      const socket = (authorized: boolean) =>
        Object.create(TLSSocket.prototype, {
          authorized: { value: authorized },
          getPeerCertificate: {
            value: () => ({ subjectaltname: 'DNS:a.example, URI:spiffe://a/b' }),
          },
        }) as TLSSocket;
      const { ask } = authorizerWith({ [path]: 'URI:spiffe://a/b=operator' });
      expect(await ask('GET /v1/audit', {}, socket(true))).toBe('URI:spiffe://a/b');
      expect(await ask('GET /v1/audit', {}, socket(false))).toBe('UNAUTHENTICATED');
    },
  },
  'security.loginMs': {
    shows: async (path: string) => {
      const { nodes, close } = await startCluster([1], { ...WITH_ADMIN, [path]: '3d' });
      const { expiresAtMs } = await nodes[0]!
        .v1('POST /v1/login', {}, bearer(ADMIN_TOKEN))
        .finally(close);
      expect(Math.round((Number(expiresAtMs) - Date.now()) / 3_600_000)).toBe(72);
    },
  },
};
