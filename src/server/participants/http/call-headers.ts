// The headers of an HTTP call to a service (docs/internals/protocol.md §4.2): JSON content types and our
// User-Agent, unless the transaction's own headers ("branch headers") override them.
// Accept-Encoding is always identity, because decompression costs the leader time.

import { SIGNATURE_HEADER } from '../../../shared/signature/token.ts';
import { DEFAULT_PARTICIPANTS_CONFIG } from '../config.ts';

const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'content-length',
  'expect',
  'host',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

const AUTHORIZATION: ReadonlySet<string> = new Set(['authorization']);
const SIGNATURE: ReadonlySet<string> = new Set([SIGNATURE_HEADER]);
const HOST: ReadonlySet<string> = new Set(['host']);
const SECRET_HEADERS: ReadonlySet<string> = new Set(['authorization', 'cookie', 'cookie2']);

/**
 * Lets a service refuse calls from an old cluster that one restored from a backup has replaced. No
 * branch header overrides it.
 */
export const CLUSTER_ID_KEY = 'assent-cluster-id';

/** Identifies a node's call when the transaction has overridden the User-Agent. */
const CALL_MARKER_HEADER = 'Assent-Call';
const CALL_MARKER_LOWERCASE = CALL_MARKER_HEADER.toLowerCase();

/** Whether a node sent this request as a branch call. No transaction option can hide that. */
export function isCallOfNode(headers: Readonly<Record<string, unknown>>): boolean {
  return (
    headers['user-agent'] === DEFAULT_PARTICIPANTS_CONFIG.userAgent ||
    headers[CALL_MARKER_LOWERCASE] !== undefined
  );
}

/** Builds header lists, in which names and values alternate. */
export class CallHeaders {
  readonly #userAgent: string;
  readonly #clusterId: (() => string) | undefined;
  /** The shared list for the many transactions without headers of their own. */
  #common: string[] | undefined;
  // All calls of a transaction have the same object of options, so they can share one array.
  readonly #prepared = new WeakMap<Readonly<Record<string, string>>, string[]>();

  constructor(userAgent: string, clusterId?: () => string) {
    this.#userAgent = userAgent;
    this.#clusterId = clusterId;
  }

  /** The array is shared: it must not be changed. */
  of(branchHeaders: Readonly<Record<string, string>>): string[] {
    if (Object.keys(branchHeaders).length === 0) {
      this.#common ??= this.#prepare({});
      return this.#common;
    }
    const known = this.#prepared.get(branchHeaders);
    if (known !== undefined) {
      return known;
    }
    const prepared = this.#prepare(branchHeaders);
    this.#prepared.set(branchHeaders, prepared);
    return prepared;
  }

  #prepare(branchHeaders: Readonly<Record<string, string>>): string[] {
    const headers = new Map<string, readonly [string, string]>([
      ['content-type', ['Content-Type', 'application/json']],
      ['accept', ['Accept', 'application/json']],
      ['accept-encoding', ['Accept-Encoding', 'identity']],
      ['user-agent', ['User-Agent', this.#userAgent]],
    ]);
    for (const [name, value] of Object.entries(branchHeaders)) {
      const key = name.toLowerCase();
      if (key === 'host') headers.set(key, ['Host', value]);
      else if (!isConnectionHeader(name) && key !== 'accept-encoding') {
        headers.set(key, [name, headerBytes(value)]);
      }
    }
    if (this.#clusterId) headers.set(CLUSTER_ID_KEY, ['Assent-Cluster-Id', this.#clusterId()]);
    const hasCustomUserAgent = headers.get('user-agent')?.[1] !== this.#userAgent;
    // The marker goes first, because servers ignore the last headers when there are too many.
    return [
      ...(hasCustomUserAgent ? [CALL_MARKER_HEADER, '1'] : []),
      ...[...headers.values()].flat(),
    ];
  }
}

/** Whether this is a hop-by-hop header, which the transport sets. */
export function isConnectionHeader(name: string): boolean {
  return CONNECTION_HEADERS.has(name.toLowerCase());
}

/** The Host that a transaction has set in place of its URL's. */
export function virtualHostIn(headers: readonly string[]): string | undefined {
  for (let i = 0; i < headers.length; i += 2) if (headers[i] === 'Host') return headers[i + 1];
  return undefined;
}

export function withoutHost(headers: readonly string[]): string[] {
  return without(headers, HOST);
}

/** What may follow a redirect to another host: everything but credentials. */
export function withoutSecrets(headers: readonly string[]): string[] {
  return without(headers, SECRET_HEADERS);
}

/** Adds an Authorization header. An existing one is kept instead, unless `replaces` is set. */
export function withAuthorization(
  headers: string[],
  value: string | undefined,
  replaces = false,
): string[] {
  if (value === undefined) return headers;
  const others = without(headers, AUTHORIZATION);
  const hasOne = others.length < headers.length;
  return hasOne && !replaces ? headers : [...others, 'Authorization', value];
}

/** Replaces any header of this name, which is in lower case. */
export function withHeader(headers: readonly string[], name: string, value: string): string[] {
  return [...without(headers, new Set([name])), name, value];
}

/** Adds `more`, replacing headers of the same names. Those must be in lower case. */
export function withHeaders(
  headers: readonly string[],
  more: Readonly<Record<string, string>>,
): string[] {
  return [...without(headers, new Set(Object.keys(more))), ...Object.entries(more).flat()];
}

/**
 * Adds our signature, and removes any existing one, which a service may have copied from a call
 * that it received.
 */
export function withSignature(headers: readonly string[], signature: string | undefined): string[] {
  const kept = without(headers, SIGNATURE);
  if (signature !== undefined) kept.push('Assent-Signature', signature);
  return kept;
}

function without(headers: readonly string[], names: ReadonlySet<string>): string[] {
  const kept: string[] = [];
  for (let i = 0; i + 1 < headers.length; i += 2) {
    const name = headers[i] ?? '';
    if (!names.has(name.toLowerCase())) {
      kept.push(name, headers[i + 1] ?? '');
    }
  }
  return kept;
}

/** Header values travel as latin1; other text travels as its UTF-8 bytes, as dtm sends it. */
function headerBytes(value: string): string {
  return Buffer.byteLength(value) === value.length
    ? value
    : Buffer.from(value, 'utf8').toString('latin1');
}
