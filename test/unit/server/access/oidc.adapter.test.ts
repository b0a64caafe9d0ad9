// The claims of a login, wherever a provider puts them, and what the log says of a refusal.

import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import { startCluster } from '../real-nodes.ts';
import { authorizerWith, bearer, type Texts } from './authorizers.ts';

type Claims = Readonly<Record<string, unknown>>;

const guids = (count: number) => Array.from({ length: count }, () => randomUUID());

async function startProvider(): Promise<IdentityProvider> {
  const provider = await IdentityProvider.start();
  onTestFinished(() => provider.close());
  return provider;
}

async function logIn(person: Claims, userInfo?: Claims | null, flags: Texts = {}) {
  const provider = Object.assign(await startProvider(), { person, userInfo });
  const { jwts } = authorizerWith({ ...provider.flags, ...flags }).authorizer.identities;
  return jwts.finishLogin('s', await provider.visit((await jwts.loginUrl('s')) as string));
}

describe('a login', () => {
  const THIN = { roles: undefined };
  const VERIFIED = { sub: 'ada', email: 'ada@example.com', email_verified: true };

  it.each<[string, Claims, Claims | null, object]>([
    [
      'fills a thin ID token',
      THIN,
      { ...VERIFIED, roles: ['owners'] },
      { name: VERIFIED.email, roles: ['admin'] },
    ],
    ['overrides nothing', {}, { ...VERIFIED, roles: ['owners'] }, { roles: ['operator'] }],
    [
      'of another subject is refused',
      THIN,
      { sub: 'eve', roles: ['owners'] },
      { code: 'UNAUTHENTICATED' },
    ],
    [
      'verifies no other address than its own',
      { email: 'boss@example.com' },
      VERIFIED,
      { name: VERIFIED.email },
    ],
    ['that fails is an outage if the roles are missing', THIN, null, { code: 'PROVIDER_DOWN' }],
    ['that fails costs only the name otherwise', {}, null, { name: 'ada', roles: ['operator'] }],
  ])('UserInfo %s', async (_what, person, userInfo, expected) => {
    expect(await logIn(person, userInfo)).toMatchObject(expected);
  });

  it('keeps only the groups that give a role, of thousands', async () => {
    const found = await logIn({ roles: [...guids(3_000), 'on-call'] });
    expect(found).toMatchObject({ roles: ['operator'], grounds: { values: ['on-call'] } });
  });

  it("reads Entra's scp as a list, but no other text", async () => {
    const person = { scp: 'on-call User.Read', roles: 'not owners' };
    const flags = { 'security.jwtRolesClaim': 'scp' };
    expect(await logIn(person, undefined, flags)).toMatchObject({ roles: ['operator'] });
    expect(await logIn(person)).toMatchObject({ roles: [] });
  });

  it.each<[Claims, string]>([
    [{ email: 'a@example.com' }, 'a@example.com'],
    [{ email: 'a@example.com', email_verified: false }, 'ada'],
    [{ email: 7 }, 'ada'],
  ])('with the name claim email, %j is called %s', async (person, name) => {
    const flags = { 'security.jwtNameClaim': 'email' };
    expect(await logIn(person, undefined, flags)).toMatchObject({ name });
  });
});

it('a node takes a JWT with 250 groups, and tells only its log why it refuses others', async () => {
  const provider = await startProvider();
  const cluster = await startCluster([1], provider.flags);
  onTestFinished(cluster.close);
  const { v1, logger } = cluster.nodes[0]!;
  const withJwt = async (claims: Claims) =>
    v1('POST /v1/login', {}, bearer(await provider.sign(claims)));
  expect((await withJwt({ roles: [...guids(250), 'owners'] })).actor.roles).toEqual(['admin']);

  const WRONG = /the credentials are wrong, have expired or were revoked[^a-z]*$/;
  for (const claims of [{ iss: 'https://other' }, { aud: 'other' }, { exp: 1 }, { sub: '' }])
    await expect(withJwt(claims)).rejects.toThrow(WRONG);
  await expect(withJwt({ roles: [] })).rejects.toThrow('no role');
  await expect(v1('POST /v1/login', {}, bearer('assent_wrong'))).rejects.toThrow(WRONG);
  await expect(v1('POST /v1/login/oidc/finish', { code: 'c', state: 's' })).rejects.toThrow(WRONG);
  const lines = logger.records.filter(({ message }) => message.endsWith('was refused'));
  expect(lines.map(({ fields }) => fields)).toEqual(
    [
      'its issuer "https://other" is not security.jwtIssuer',
      'its audience is "other", and not "assent"',
      'it has expired',
      'it has no subject',
      'security.jwtRoles gives ada no role: the claim roles is missing, or has no listed value',
      'the token or the session is unknown, has expired or was revoked',
      'the browser has no cookie of a login that began at this host',
    ].map((reason) => ({ address: '127.0.0.1', reason })),
  );
});
