// Decides which of the configured credentials are sent with a call to a service. The call's
// principals are the authenticated identities (token names) on whose behalf it is made, the
// transaction's creator first. Pure.
//
// Invariants
//   CR1. The longest path prefix decides, on segment boundaries. A shorter one is never a fallback.
//   CR2. A path that a server could read as lying under another prefix gets no credentials.
//   CR3. Every principal of the call must be allowed. Unknown principals pass only `*`.
//   CR6. For a call with an idempotency key, the creator alone selects the credentials. A principal
//        that is added later must not move a retry to another account at the service, where the key
//        is unknown.

import { unescape as percentDecoded } from 'node:querystring';

export const ANY_PRINCIPAL = '*';

/** Where one set of credentials applies, and who may use it. */
export interface Scope {
  /** The target service (scheme, host and port), as `targetNameOf` writes it. */
  readonly target: string;
  /** The normalized prefix, without a trailing slash. It is empty for the whole target. */
  readonly pathPrefix: string;
  /** The names of the principals that are allowed, or `ANY_PRINCIPAL`. */
  readonly tokens: readonly string[];
}

export type Choice<S> = { readonly scope: S } | { readonly withheldReason: string };

const PLAIN_PATH = /^(?:\/[a-z0-9_~-][a-z0-9_.~-]*)*\/?$/;
const DECODINGS_MAX = 3;
/** Some gateways and frameworks route by these instead of the URL. */
const REROUTING_HEADER = /^(?:host|x[-_]original[-_]ur[il]|x[-_]rewrite[-_]url)$/i;

/** RFC 3986 §6.2.2: escapes are in upper case, and unreserved characters have none. */
export function normalizedPath(path: string): string {
  return path.replace(/%[\da-f]{2}/gi, (escaped) => {
    const char = percentDecoded(escaped);
    return /^[\w.~-]$/.test(char) ? char : escaped.toUpperCase();
  });
}

/** The path as the most lenient server would read it, or undefined if it may lead anywhere. */
export function lenientPath(path: string): string | undefined {
  if (PLAIN_PATH.test(path)) return path;
  let decoded = path;
  for (let round = 0; round < DECODINGS_MAX; round += 1) decoded = percentDecoded(decoded);
  if (percentDecoded(decoded) !== decoded || /\p{Cc}/u.test(decoded)) return undefined;
  const segments = decoded
    .normalize('NFKC')
    .toLowerCase()
    .split(/[/\\]/)
    .map((segment) => segment.replace(/[;?#].*/s, '').trim());
  if (segments.some((segment) => /^\.[. ]*$/.test(segment))) return undefined;
  return `/${segments.filter((segment) => segment !== '').join('/')}`;
}

function isUnder(path: string, prefix: string): boolean {
  return prefix === '' || path === prefix || path.startsWith(`${prefix}/`);
}

/**
 * `scopes` are those of the call's target, the longest prefix first. Returns undefined if none
 * applies.
 */
export function chooseScope<S extends Scope>(
  scopes: readonly S[],
  path: string,
  call: {
    readonly principals?: readonly string[] | undefined;
    readonly headers: Readonly<Record<string, string>>;
    /** The HTTP method. Set only for a step with an idempotency key, and its lookup (CR6). */
    readonly plainMethod?: string | undefined;
  },
): Choice<S> | undefined {
  const normalized = normalizedPath(path);
  const prefix = scopes.find(({ pathPrefix }) => isUnder(normalized, pathPrefix))?.pathPrefix;
  if (prefix === undefined) return undefined;
  if (isAmbiguous(scopes, path, prefix))
    return { withheldReason: 'its path can be read in two ways' };
  const rerouting = Object.keys(call.headers).find((name) => REROUTING_HEADER.test(name));
  if (rerouting !== undefined)
    return { withheldReason: `the transaction sets the header ${rerouting}` };
  const { principals = [] } = call;
  const selecting = call.plainMethod === undefined ? principals : principals.slice(0, 1);
  const scope = scopes.find((one) => one.pathPrefix === prefix && allows(one, selecting));
  if (scope !== undefined && allows(scope, principals)) return { scope };
  return {
    withheldReason:
      principals.length === 0
        ? 'the token that created the transaction is not recorded'
        : `they are not for ${principals.join(' together with ')}`,
  };
}

function isAmbiguous(scopes: readonly Scope[], path: string, prefix: string): boolean {
  if (scopes[0]?.pathPrefix === '') return false;
  const lenient = lenientPath(path);
  if (lenient === undefined) return true;
  // Rails and others route /refunds.json as /refunds.
  const readings = [lenient, lenient.replace(/\.[^/.]*$/, '')];
  const found = scopes.find(({ pathPrefix }) =>
    readings.some((one) => isUnder(one, pathPrefix.toLowerCase())),
  );
  return found?.pathPrefix.toLowerCase() !== prefix.toLowerCase();
}

function allows({ tokens }: Scope, principals: readonly string[]): boolean {
  if (tokens.includes(ANY_PRINCIPAL)) return true;
  return principals.length > 0 && principals.every((name) => tokens.includes(name));
}
