// The name of the target service that a URL belongs to: `scheme://host:port` for HTTP, and
// `host:port` for gRPC. service-url.ts names the targets that are found through a service registry,
// and queue-address.ts the queues.
//
// Invariant: URLs that lead to the same host and port have the same name, however they are spelled.
// Otherwise a client could bypass an operator's pause of the target. A name has no user, password,
// path or query, so it can be shown to everybody.

import { unambiguousUrl } from './calls.ts';
import { START_URL } from './prepared-start.ts';
import { queueAddressOf, targetOfQueue } from './queue-address.ts';
import { parseGrpcServiceUrl, parseServiceUrl } from './service-url.ts';
import type { Protocol } from './types.ts';

/** The target of all URLs that cannot be parsed, and so are never dialled. */
export const INVALID_TARGET = 'invalid';

/** DNS cannot resolve a longer name. */
const HOST_LENGTH_MAX = 253;
const CACHED_MAX = 256;
const PLAIN_ORIGIN = /^https?:\/\/[\w.:-]+(?=\/)/;

/** Interned: the same few URLs recur, and maps find an identical string much faster. */
const cache = new Map<string, string>();

/** Idempotent: a target name maps to itself. An empty URL has an empty name. */
export function targetNameOf(url: string): string {
  let name = cache.get(url);
  if (name === undefined) {
    const origin = PLAIN_ORIGIN.exec(url)?.[0];
    // URLs with ids in their paths never recur, but their origins do.
    if (origin !== undefined) name = targetNameOf(origin);
    else name = url === '' ? '' : readName(withoutPlainScheme(url));
    if (cache.size >= CACHED_MAX) cache.clear();
    cache.set(url, name);
  }
  return name;
}

/** Matches Spring Cloud's target names. Only their URLs can name another service over gRPC. */
const SPRING_NAME = /^discovery:\/\/\w/;

/** The target that is called for the URL in a transaction of this protocol. */
export function calledTargetOf(protocol: Protocol, url: string): string {
  const name = targetNameOf(url);
  return SPRING_NAME.test(name) ? targetNameOf(unambiguousUrl(protocol, url)) : name;
}

/**
 * `dns:///host:port` means `host:port`, and so do `passthrough:///` and `direct:///` with one
 * address. Clients may not choose a name server.
 */
export function withoutPlainScheme(url: string): string {
  if (!url.startsWith('direct:///'))
    return url.replace(/^(?:dns|passthrough):\/\/\/(?!.*:\/\/)/, '');
  const { members = [], path = '' } = parseGrpcServiceUrl(url) ?? {};
  return members.length === 1 ? `${members[0]}${path}` : url;
}

function readName(url: string): string {
  if (url === START_URL) return url;
  const queue = queueAddressOf(url)?.queue;
  if (queue !== undefined) return targetOfQueue(queue);
  const isHttp = /^https?:\/\//i.test(url);
  // The default port of gRPC is that of HTTPS.
  const address = isHttp ? url : `https://${url}`;
  const hasOtherScheme = !isHttp && (url === INVALID_TARGET || url.includes('://'));
  if (hasOtherScheme) return parseServiceUrl(url)?.target ?? INVALID_TARGET;
  let parsed: URL;
  try {
    parsed = new URL(address);
  } catch {
    return INVALID_TARGET;
  }
  const { protocol, hostname, port } = parsed;
  const host = hostname.replace(/(?<=[^.])\.$/, '');
  if (host.length > HOST_LENGTH_MAX) return INVALID_TARGET;
  const defaultPort = protocol === 'http:' ? '80' : '443';
  return `${isHttp ? `${protocol}//` : ''}${host}:${port === '' ? defaultPort : port}`;
}
