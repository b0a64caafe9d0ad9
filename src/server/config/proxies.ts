// Which outgoing requests go through a proxy, by the rules of Go's net/http, which dtm obeys. Pure.

import ipaddr from 'ipaddr.js';
import type { HttpProxy } from '../../base/addresses.ts';
import { itemsOf, percentDecoded } from '../../base/parse.ts';
import {
  addressOf,
  isIn,
  isLoopbackAddress,
  isLoopbackName,
  normalizeHost,
} from './egress-hosts.ts';
import type { Config } from './schema.ts';
import type { Findings } from './sources.ts';

/** Undefined: the destination is dialled directly. */
export type ProxyChoice = (url: URL) => HttpProxy | undefined;

type Bypass = (host: string, port: string) => boolean;

/** The error text. It never quotes the configured value, which may contain a password. */
const INVALID_PROXY_TEXT = 'must be an HTTP proxy, such as http://user:password@proxy.example:3128';

const VARIABLES = {
  'egress.httpProxy': ['HTTP_PROXY', 'http_proxy'],
  'egress.httpsProxy': ['HTTPS_PROXY', 'https_proxy'],
  'egress.noProxy': ['NO_PROXY', 'no_proxy'],
  'egress.authoritiesFile': ['SSL_CERT_FILE'],
  'egress.authoritiesDirs': ['SSL_CERT_DIR'],
} as const;

/** Uses the environment variables that Go reads, such as HTTP_PROXY, as defaults for `egress.*`. */
export function readGoEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  { assignments, warnings }: Findings,
): void {
  for (const [path, names] of Object.entries(VARIABLES)) {
    const name = names.find((one) => Boolean(environment[one]?.trim()));
    if (name === undefined || assignments.some((one) => one.path === path)) continue;
    const value = environment[name]?.trim() ?? '';
    const origin = `environment ${name}`;
    // An invalid proxy is only a warning, because the variable may be meant for other programs.
    if (path.startsWith('egress.http') && parseProxy(value) === undefined)
      warnings.push(`${origin} has no effect: it ${INVALID_PROXY_TEXT}`);
    else assignments.push({ path, name, value, origin, rank: 'environment' });
  }
}

export function proxyProblems(egress: Config['egress']): readonly string[] {
  return (['httpProxy', 'httpsProxy'] as const)
    .filter((key) => egress[key] !== '' && parseProxy(egress[key]) === undefined)
    .map((key) => `egress.${key} ${INVALID_PROXY_TEXT}`);
}

/** gRPC counts as HTTPS, as in grpc-go. */
export function proxyChoiceOf({ httpProxy, httpsProxy, noProxy }: Config['egress']): ProxyChoice {
  const [plain, secure] = [parseProxy(httpProxy), parseProxy(httpsProxy)];
  const bypasses = itemsOf(noProxy.toLowerCase().replace(/\s+/g, ',')).map(bypassOf);
  return (url) => {
    const isPlain = url.protocol === 'http:';
    const proxy = isPlain ? plain : secure;
    if (proxy === undefined) return undefined;
    const host = normalizeHost(url.hostname);
    const address = addressOf(host);
    if (address === undefined ? isLoopbackName(host) : isLoopbackAddress(address)) return undefined;
    const port = url.port || (isPlain ? '80' : '443');
    return bypasses.some((bypass) => bypass(host, port)) ? undefined : proxy;
  };
}

function parseProxy(text: string): HttpProxy | undefined {
  const written = text.includes('://') ? text : `http://${text}`;
  if (!URL.canParse(written)) return undefined;
  const { protocol, hostname, port, username, password } = new URL(written);
  if (protocol !== 'http:') return undefined;
  const user = Buffer.from(`${percentDecoded(username)}:${percentDecoded(password)}`);
  return {
    host: normalizeHost(hostname),
    port: Number(port || 80),
    authorization: username === '' ? undefined : `Basic ${user.toString('base64')}`,
  };
}

function bypassOf(entry: string): Bypass {
  if (entry === '*') return () => true;
  if (ipaddr.isValidCIDR(entry)) {
    const range = ipaddr.parseCIDR(entry);
    return (host) => {
      const address = addressOf(host);
      return address !== undefined && isIn(address, range);
    };
  }
  const [, written = entry, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  const name = normalizeHost(written.replace(/^\*(?=\.)/, ''));
  const address = addressOf(name)?.toString();
  const matches = (host: string): boolean => {
    if (address !== undefined) return addressOf(host)?.toString() === address;
    // A name with a leading dot matches only subdomains.
    return name.startsWith('.') ? host.endsWith(name) : `.${host}`.endsWith(`.${name}`);
  };
  return (host, port) => (onlyPort ?? port) === port && matches(host);
}
