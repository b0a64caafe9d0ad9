// Parses and caches branch URLs, and builds the query of every HTTP call (docs/internals/protocol.md §4.2).

import { percentDecoded } from '../../../base/parse.ts';
import type { BranchCall } from '../../../engine/targets/index.ts';
import { parseServiceUrl, type ServiceUrl } from '../../../engine/transaction/index.ts';

/**
 * The placeholder scheme of a URL that is resolved by service discovery, and has no host to check.
 */
export const DISCOVERY_PROTOCOL = 'listed:';
/** The header that tells Dapr's sidecar where a proxied call goes. */
export const DAPR_APP_KEY = 'dapr-app-id';

/** A bounded FIFO cache of parsed texts. LRU would gain little, and cost a write per hit. */
export class ParseCache<T> {
  readonly #sizeMax: number;
  readonly #parse: (text: string) => T;
  readonly #parsed = new Map<string, T>();

  constructor(sizeMax: number, parse: (text: string) => T) {
    this.#sizeMax = sizeMax;
    this.#parse = parse;
  }

  get(text: string): T {
    const known = this.#parsed.get(text);
    if (known !== undefined) {
      return known;
    }
    const parsed = this.#parse(text);
    if (this.#parsed.size >= this.#sizeMax) {
      this.#forgetOldest();
    }
    this.#parsed.set(text, parsed);
    return parsed;
  }

  get size(): number {
    return this.#parsed.size;
  }

  #forgetOldest(): void {
    for (const key of this.#parsed.keys()) {
      this.#parsed.delete(key);
      return;
    }
  }
}

export interface CallUrl {
  readonly url: URL;
  /**
   * Scheme, host and port, or a service in a registry. Concurrency limits, the circuit breaker and
   * connections are kept per origin.
   */
  readonly origin: string;
  /** Path and query, ending where the call's parameters are appended. */
  readonly prefix: string;
  /** The Authorization header for the user information in the URL. */
  readonly authorization: string | undefined;
  /** The value of `DAPR_APP_KEY`. */
  readonly daprApp?: string | undefined;
}

/** Returns the URL, or why it is invalid. */
export function parseCallUrl(text: string, dockerHost: boolean): CallUrl | string {
  const service = parseServiceUrl(text);
  if (service?.transport === 'http') return serviceCallUrl(service);
  const address = dockerHost ? outsideContainer(text) : text;
  let url: URL;
  try {
    url = new URL(address);
  } catch {
    return 'invalid url';
  }
  if (url.protocol !== 'http:' && url.protocol !== 'https:') {
    return `unsupported protocol scheme "${url.protocol.slice(0, -1)}"`;
  }
  return {
    url,
    origin: url.origin,
    prefix: prefixOf(url),
    authorization: authorizationOf(url),
  };
}

function serviceCallUrl({ registry, service, path, target, isProxied }: ServiceUrl): CallUrl {
  const isInvoked = registry === 'dapr' && isProxied !== true;
  const base = isInvoked ? `/v1.0/invoke/${service}/method` : '';
  const url = new URL(
    `${DISCOVERY_PROTOCOL}//service${base}${path.startsWith('/') ? '' : '/'}${path}`,
  );
  const daprApp = isProxied === true ? service : undefined;
  return { url, origin: target, prefix: prefixOf(url), authorization: undefined, daprApp };
}

function prefixOf(url: URL): string {
  return url.pathname + (url.search === '' ? '?' : `${url.search}&`);
}

/** Replaces a loopback name with the Docker host's name, as dtm does with `IS_DOCKER`. */
export function outsideContainer(address: string): string {
  return address
    .replace('localhost', 'host.docker.internal')
    .replace('127.0.0.1', 'host.docker.internal');
}

export function authorizationOf(url: URL): string | undefined {
  if (url.username === '' && url.password === '') {
    return undefined;
  }
  const user = `${percentDecoded(url.username)}:${percentDecoded(url.password)}`;
  return `Basic ${Buffer.from(user, 'utf8').toString('base64')}`;
}

const UNRESERVED = /^[A-Za-z0-9_.~-]*$/;
const LONE_SURROGATE = /[\ud800-\udfff]/gu;

/** Form-encodes a value: a space is `+`, and everything but unreserved characters is escaped. */
export function escapeQuery(text: string): string {
  if (UNRESERVED.test(text)) {
    return text;
  }
  return encodeURIComponent(text.replace(LONE_SURROGATE, '\ufffd'))
    .replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll('%20', '+');
}

/** The query that identifies a branch call, sorted by name as dtm sends it. */
export function branchQuery(call: BranchCall): string {
  const hints = call.barrierHints ? `${new URLSearchParams(call.barrierHints).toString()}&` : '';
  return `${hints}branch_id=${escapeQuery(call.branchId)}&gid=${escapeQuery(call.gid)}&op=${escapeQuery(call.op)}&trans_type=${call.type}`;
}

/** Caches up to `sizeMax` parsed URLs. */
export class CallUrlCache extends ParseCache<CallUrl | string> {
  constructor(sizeMax: number, dockerHost: boolean) {
    super(sizeMax, (text) => parseCallUrl(text, dockerHost));
  }
}
