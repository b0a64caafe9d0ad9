// Generates secrets, and extracts them from requests. They have 256 random bits, so a fast hash is
// enough. Lookup and comparison go by hash, which prevents timing attacks.

import { createHmac, hash, randomBytes } from 'node:crypto';
import type { RequestHead } from '../listener/access-control.ts';
import { isSecure } from './request-head.ts';

/** Distinguishes a token from a proxy's credentials, and lets secret scanners find a leaked one. */
export const TOKEN_PREFIX = 'assent_';

export function newSecret(): string {
  return randomBytes(32).toString('hex');
}

export function hashOf(secret: string): string {
  return hash('sha256', secret);
}

/** A value that only the holder of the secret can know, and that does not give the secret away. */
export function deriveSecret(
  secret: string,
  purpose: 'csrf' | 'state' | 'nonce' | 'verifier',
): string {
  return createHmac('sha256', secret).update(purpose).digest('hex');
}

/** HTTP libraries turn `http://name:token@host` into Basic auth. The user name is ignored. */
export function secretOfAuthorization(header: string): string {
  const [, scheme = '', value = ''] = /^(bearer|basic) +(\S+)$/i.exec(header) ?? [];
  if (scheme.toLowerCase() !== 'basic') return value;
  const [name = '', password = ''] = Buffer.from(value, 'base64').toString().split(':');
  return password === '' ? name : password;
}

type CookieKind = 'login' | 'oidc';

/**
 * `__Host-` makes browsers accept the cookie only from this host. It requires TLS, and the path
 * `/`, so clusters under different path prefixes of one host get different names.
 */
function cookieName(head: RequestHead, kind: CookieKind): string {
  const pathPrefix = String(head.headers['x-forwarded-prefix'] ?? '').replace(/\/$/, '');
  const suffix = pathPrefix === '' ? '' : `-${hashOf(pathPrefix).slice(0, 8)}`;
  return `${isSecure(head) ? '__Host-' : ''}assent-${kind}${suffix}`;
}

export function secretOfCookie(head: RequestHead, kind: CookieKind): string | undefined {
  const start = `${cookieName(head, kind)}=`;
  const pairs = head.headers.cookie?.split(/; */);
  const value = pairs?.find((pair) => pair.startsWith(start))?.slice(start.length);
  return value === '' ? undefined : value;
}

/** The value of a Set-Cookie header. */
export function cookieOf(
  head: RequestHead,
  kind: CookieKind,
  secret: string,
  lifeMs: number,
): string {
  const flags = `Path=/; HttpOnly; SameSite=Strict${isSecure(head) ? '; Secure' : ''}`;
  return `${cookieName(head, kind)}=${secret}; Max-Age=${Math.ceil(lifeMs / 1_000)}; ${flags}`;
}
