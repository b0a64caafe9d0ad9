// Reads a user's name and groups from the claims of an identity provider. Pure.

import type { Config } from '../config/index.ts';

type Claims = Readonly<Record<string, unknown>>;

/**
 * Claims that are space-separated lists: OAuth's and Entra's. Elsewhere, a group name may have
 * spaces.
 */
const SPACE_SEPARATED = ['scope', 'scp'];

function claimAt(claims: Claims, path: string): unknown {
  // The name of a claim may be a URL, whose dots are not path separators.
  return claims[path] ?? path.split('.').reduce(fieldOf, claims) ?? undefined;
}

function fieldOf(value: unknown, key: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, key) : undefined;
}

/** Undefined if the provider omits the claim. Cognito sends it as a string. */
function isVerified({ email_verified: claim }: Claims): boolean | undefined {
  return claim === undefined ? undefined : claim === true || claim === 'true';
}

export function groupsOf(claims: Claims, path: string): readonly unknown[] {
  // An unverified email gives no group: at many providers, people can enter any address as theirs.
  if (path === 'email' && isVerified(claims) !== true) return [];
  const values = claimAt(claims, path);
  return SPACE_SEPARATED.includes(path) && typeof values === 'string'
    ? values.split(' ')
    : [values].flat();
}

export function nameOf(claims: Claims, path: string): string {
  const isTrusted =
    path === '' ? isVerified(claims) === true : path !== 'email' || isVerified(claims) !== false;
  const name = isTrusted ? claimAt(claims, path || 'email') : undefined;
  return typeof name === 'string' && name !== '' ? name : String(claims['sub']);
}

/** Which of the claims that a login needs are present. */
export function claimsPresent(
  claims: Claims,
  { jwtRolesClaim, jwtNameClaim }: Config['security'],
): { readonly hasRoles: boolean; readonly hasName: boolean } {
  const has = (path: string): boolean => claimAt(claims, path) !== undefined;
  const hasEmail = has('email') && has('email_verified');
  return {
    hasRoles: jwtRolesClaim === 'email' ? hasEmail : has(jwtRolesClaim),
    hasName: jwtNameClaim === '' ? hasEmail : has(jwtNameClaim),
  };
}

/** The ID token's claims win. `email` and `email_verified` always come from the same source. */
export function mergedClaims(token: Claims, userInfo: Claims): Claims {
  const usesTokenEmail =
    userInfo['email'] === undefined ||
    (token['email'] !== undefined && isVerified(token) !== undefined);
  const { email, email_verified } = usesTokenEmail ? token : userInfo;
  return { ...userInfo, ...token, email, email_verified };
}
