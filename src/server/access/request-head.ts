// Checks on a request's socket and headers that tell where it comes from.
//
// A browser is a confused deputy: it sends its cookies and certificate, from its address, on behalf
// of any page. A cross-site page can make it send requests (CSRF), which `Origin` and
// `Sec-Fetch-Site` reveal. It can also read the responses by DNS rebinding, which `Host` reveals. A
// proxy likewise lends its address to any client, and so does a node (SSRF), because any client can
// give one of the node's own URLs as a saga step.

import { isIP } from 'node:net';
import { TLSSocket } from 'node:tls';
import { isLoopback } from '../config/checks.ts';
import type { RequestHead } from '../listener/access-control.ts';
import { isCallOfNode } from '../participants/http/call-headers.ts';

/** The server ignores headers beyond this count, so a client could push a proxy's headers out. */
export const HEADERS_MAX = 100;

const PROXY_HEADERS = [
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-real-ip',
  'via',
  // The sidecars of service meshes
  'x-forwarded-client-cert',
  'x-envoy-attempt-count',
  'l5d-client-id',
] as const;

const BRANCH_CALL_PARAMETERS = ['gid', 'trans_type', 'branch_id', 'op'] as const;

export function peerOf({ socket }: RequestHead): string {
  const address = socket.remoteAddress ?? '';
  return address.startsWith('::ffff:') ? address.slice('::ffff:'.length) : address;
}

/** Whether the request has reached `HEADERS_MAX`, so that a proxy's headers may be lost. */
export function mayHaveTruncatedHeaders({ rawHeaders = [] }: RequestHead): boolean {
  return rawHeaders.length >= 2 * HEADERS_MAX;
}

/** With two Host headers, a proxy could use one and this node the other. */
export function hasTwoHosts({ rawHeaders = [] }: RequestHead): boolean {
  let count = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at];
    if (name?.length === 4 && name.toLowerCase() === 'host') count += 1;
  }
  return count > 1;
}

function hostOf({ headers: { host = '' } }: RequestHead): string {
  return host
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .toLowerCase();
}

/** An IP address or localhost is immune to DNS rebinding. */
export function isKnownHost(head: RequestHead, names: readonly string[]): boolean {
  const host = hostOf(head);
  return host === '' || host === 'localhost' || isIP(host) !== 0 || names.includes(host);
}

/** Whether the client uses TLS. A client that lies about it only breaks its own cookie. */
export function isSecure({ socket, headers }: RequestHead): boolean {
  return socket instanceof TLSSocket || headers['x-forwarded-proto'] === 'https';
}

export function isFromBrowser({ headers }: RequestHead): boolean {
  // No page can call gRPC, but a service may pass on the headers of its own client as metadata.
  if (headers[':path'] !== undefined) return false;
  if (headers.origin !== undefined || headers['sec-fetch-site'] !== undefined) return true;
  return (
    headers['accept-language'] !== undefined &&
    headers['user-agent']?.startsWith('Mozilla/') === true
  );
}

/**
 * Over plain HTTP a browser sends neither Origin nor Sec-Fetch-Site with a GET, and some of dtm's
 * GETs change state. For those, `requiresReferer` treats a request as cross-site unless its
 * `Referer` shows otherwise.
 */
export function isCrossSite({ headers }: RequestHead, requiresReferer: boolean): boolean {
  const { host, origin, referer = '', 'sec-fetch-site': site } = headers;
  // This also holds behind a proxy that changes the host.
  if (site === 'same-origin') return false;
  if (site !== undefined && site !== 'none') return true;
  const page = origin ?? (requiresReferer && site === undefined ? referer : undefined);
  return page !== undefined && !(URL.canParse(page) && new URL(page).host === host);
}

/**
 * Whether the client runs on this machine. A proxy on this machine passes only the requests for
 * which it names a loopback client.
 */
export function isFromThisMachine(head: RequestHead): boolean {
  const { socket, headers } = head;
  const { remoteAddress, localAddress } = socket;
  const isOwnAddress = remoteAddress !== undefined && remoteAddress === localAddress;
  if ((!isOwnAddress && !isLoopback(peerOf(head))) || mayHaveTruncatedHeaders(head)) return false;
  // By default, nginx passes a request on in HTTP/1.0, with the headers that its client has made up.
  if (head.httpVersion === '1.0') return false;
  const hops = String(headers['x-forwarded-for'] ?? '::1').split(',');
  return (
    hops.every((hop) => isLoopback(hop.trim().replace(/^::ffff:/, ''))) &&
    PROXY_HEADERS.every((name) => name === 'x-forwarded-for' || headers[name] === undefined)
  );
}

/** Why a request is not from a local process. Undefined proves nothing (local-admins.ts). */
export function nonLocalReasonOf(head: RequestHead): string | undefined {
  const { headers } = head;
  if (!isLoopback(peerOf(head))) return `it came from ${peerOf(head)}`;
  if (mayHaveTruncatedHeaders(head)) return 'it has too many headers to check them';
  if (!isLoopback(hostOf(head))) return 'its header Host is not localhost or a loopback address';
  const proxyHeader = PROXY_HEADERS.find((name) => headers[name] !== undefined);
  if (proxyHeader !== undefined)
    return `its header ${proxyHeader} shows that a proxy has passed it on`;
  if (head.httpVersion === '1.0')
    return 'it uses HTTP/1.0, as nginx does when it passes a request on';
  if (headers.origin !== undefined && headers.origin.replace(/^https?:\/\//, '') !== headers.host) {
    return 'it came from a page on another host';
  }
  const isCall = isCallOfNode(headers) || hasBranchCallQuery(head.url ?? '');
  return isCall ? 'it is a step of a transaction' : undefined;
}

/**
 * Whether the URL has the query of a branch call, which survives a proxy that replaces headers.
 * False for /api/ping, which a branch may call.
 */
export function hasBranchCallQuery(target: string): boolean {
  if (!target.includes('branch_id=')) return false;
  const [path = ''] = target.split('?', 1);
  const query = new URLSearchParams(target.slice(path.length));
  return path !== '/api/ping' && BRANCH_CALL_PARAMETERS.every((name) => query.has(name));
}
