// Sends one HTTP request and buffers the response. It uses fetch, or node:http for typed workflows,
// for a raw body, and with custom certificates, which fetch does not accept.

import { type ClientRequest, request as requestHttp } from 'node:http';
import { type Agent, type RequestOptions, request as requestHttps } from 'node:https';
import { scheduler } from 'node:timers/promises';
import {
  codingHeaderOf,
  codingsIn,
  isStillCompressed,
} from '../../shared/compression/decompressor.ts';
import { messageOf, type Outcome } from '../core/errors.ts';
import { isAggregateError, isError } from '../core/realms.ts';
import { AttemptError } from './failover.ts';
import { type HttpResponse, rawPartsOf } from './http-response.ts';
import { type PrivateCa, privateCa } from './private-ca.ts';

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly body?: string | Uint8Array | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Holds the TLS options. */
  readonly agent?: Agent | undefined;
  /**
   * Selects node:http, because fetch costs several times as much. The APIs other than typed
   * workflows keep fetch, because applications may configure it. Such a request is sent at the end
   * of the event loop's turn.
   */
  readonly avoidsFetch?: boolean | undefined;
  /**
   * Set for a typed workflow's step, and to fetch tokens and keys. The body is returned undecoded,
   * or dropped if it is longer than this. It selects node:http too.
   */
  readonly rawBytesMax?: number | undefined;
  /** A redirect has led to another origin, now or before. */
  readonly hasLeftOrigin?: boolean | undefined;
  /** The URLs that have redirected to this one, in order. */
  readonly redirectedFrom?: readonly string[] | undefined;
  /** The step that makes the call, for the signer and for a test cluster. It is not sent. */
  readonly branch?:
    | Readonly<Record<'gid' | 'transactionType' | 'branchId' | 'op', string> & { url?: string }>
    | undefined;
}

/**
 * Firewalls block requests without one, and node:http sends none. It differs from that of nodes,
 * which refuse each other's calls.
 */
const USER_AGENT = 'assent-client';

/** Above the coordinator's largest response. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Parses a service's response as leniently as the cluster does: folded headers, bare LF and large
 * header sections (docs/internals/protocol.md §4.4).
 */
const LENIENT_PARSING = { insecureHTTPParser: true, maxHeaderSize: 10 * 1024 * 1024 };

/**
 * Rejects unless a complete response arrives. With `avoidsFetch` it must then leave no listener on
 * the signal, which is reused.
 */
export type Transport = (request: HttpRequest) => Promise<HttpResponse>;

const UNKNOWN_CA: readonly string[] = [
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
];

/** Errors that prove the request was never sent. */
const NOT_SENT = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
  // The peer does not speak TLS, and the request is sent only after the handshake.
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_PACKET_LENGTH_TOO_LONG',
  // The server's certificate was not accepted.
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  ...UNKNOWN_CA,
]);

/** Hints for errors whose own message is unhelpful. */
const HINTS: ReadonlyMap<string, string> = new Map([
  // What dtm's gRPC port sends.
  ['HPE_INVALID_CONSTANT', 'Is this the gRPC port? HTTP has another one'],
  ['ERR_SSL_WRONG_VERSION_NUMBER', 'This port does not use TLS: use http:// instead of https://'],
  ['ERR_SSL_PACKET_LENGTH_TOO_LONG', 'This port does not use TLS: use http:// instead of https://'],
  ['UND_ERR_SOCKET', 'If this persists, check that this is not the peer port'],
]);

function codesOf(error: unknown): readonly string[] {
  if (!isError(error)) return [];
  const codes = 'code' in error && typeof error.code === 'string' ? [error.code] : [];
  // If the application loads its own undici, the errors may have no code.
  if (codes.length === 0 && error.name === 'HTTPParserError') codes.push('HPE_INVALID_CONSTANT');
  // A host with several addresses fails with the errors of all.
  const inner = isAggregateError(error) ? (error.errors as unknown[]) : [error.cause];
  return [...codes, ...inner.flatMap((each) => codesOf(each))];
}

function outcomeOf(error: unknown): Outcome {
  const codes = codesOf(error);
  return codes.length > 0 && codes.every((code) => NOT_SENT.has(code)) ? 'none' : 'unknown';
}

/** The error of a host with several addresses has no text of its own. */
function reasonText(reason: unknown): string {
  const text = messageOf(reason);
  if (text === '') return codesOf(reason).join(', ');
  const hint = codesOf(reason).flatMap((code) => HINTS.get(code) ?? [])[0];
  // OpenSSL's message is only a source location.
  if (hint?.includes('TLS') === true) return hint;
  return hint === undefined ? text : `${text}. ${hint}`;
}

/** The given headers override the defaults, case-insensitively. */
export function headersWith(overrides: Readonly<Record<string, string>> = {}): Headers {
  const headers = new Headers({ 'content-type': 'application/json', accept: 'application/json' });
  for (const [name, value] of Object.entries(overrides)) headers.set(name, value);
  return headers;
}

/**
 * Passes as few options as possible, because Node copies them several times, and expands a URL into
 * many.
 */
function openRequest(
  method: string,
  url: string,
  agent: Agent | undefined,
  isService: boolean,
): ClientRequest {
  const { protocol, hostname, port, pathname, search, username, password } = new URL(url);
  const host = hostname.startsWith('[') ? hostname.slice(1, -1) : hostname;
  const options: RequestOptions = { host, port, path: pathname + search, method };
  if (username + password !== '') options.auth = decodeURIComponent(`${username}:${password}`);
  if (agent !== undefined) options.agent = agent;
  if (isService) Object.assign(options, LENIENT_PARSING);
  if (protocol === 'https:') return requestHttps(options);
  // Otherwise Node works out a TLS server name, also for plain HTTP.
  options.servername = '';
  return requestHttp(options);
}

/** Without an agent it uses Node's global ones, which keep connections alive. */
function sendWithNodeHttp({
  method,
  url,
  body,
  signal,
  agent,
  headers,
  rawBytesMax,
}: HttpRequest): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = openRequest(method, url, agent, rawBytesMax !== undefined);
    // Cheaper than the option `signal`, which also watches the stream.
    const stop = (): void => void request.destroy(signal?.reason as Error);
    const fail = (error: Error): void => {
      signal?.removeEventListener('abort', stop);
      reject(error);
      request.destroy();
    };
    signal?.addEventListener('abort', stop);
    request.on('error', fail).on('response', (response) => {
      const chunks: Buffer[] = [];
      let length = 0;
      const resolveRaw = (bytes: Buffer, isCut: boolean): void => {
        const raw = rawPartsOf(response.headers, isCut);
        resolve({ status: response.statusCode ?? 0, assentCode: undefined, bytes, text: '', raw });
      };
      response.on('error', fail).on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        length += chunk.length;
        if (length <= (rawBytesMax ?? RESPONSE_BYTES_MAX)) return;
        if (rawBytesMax !== undefined) resolveRaw(Buffer.alloc(0), true);
        fail(new Error(`the response has more than ${RESPONSE_BYTES_MAX} bytes`));
      });
      response.on('end', () => {
        signal?.removeEventListener('abort', stop);
        const bytes = Buffer.concat(chunks);
        if (rawBytesMax !== undefined) {
          resolveRaw(bytes, false);
          return;
        }
        const { coding } = rawPartsOf(response.headers);
        // Rejects a compressed body: none was requested, and it could hide dtm's FAILURE result.
        if (isEncoded(coding, bytes)) fail(unreadable(coding));
        const assentCode = response.headers['assent-code']?.toString();
        const outcome = response.headers['assent-outcome']?.toString();
        resolve({
          status: response.statusCode ?? 0,
          assentCode,
          outcome,
          gid: response.headers['assent-gid']?.toString(),
          retryAfter: response.headers['retry-after'],
          receipt: response.headers['assent-barrier']?.toString(),
          verdict: response.headers['assent-verdict']?.toString(),
          bytes,
          text: bytes.toString(),
        });
      });
    });
    try {
      request.setHeader('content-type', 'application/json').setHeader('accept', 'application/json');
      request.setHeader('user-agent', USER_AGENT);
      for (const name in headers) request.setHeader(name, headers[name] ?? '');
      // Node would send a DELETE without this header.
      if (body !== undefined) request.setHeader('content-length', Buffer.byteLength(body));
      request.end(body);
    } catch (error) {
      fail(error as Error);
    }
  });
}

/** `header` lists the codings that nobody has undone, apart from the framing in chunks. */
function isEncoded(header: string, bytes: Buffer): boolean {
  const rest = header.replace(/chunked\s*$/i, '');
  return bytes.length > 0 && (codingsIn(rest).length > 0 || isStillCompressed(bytes, rest));
}

function unreadable(header: string): Error {
  return new Error(
    `answered in a form that cannot be read: ${codingsIn(header).join(', ') || 'gzip'}`,
  );
}

/** fetch undoes these content codings, if the header has no other. */
const UNDONE_BY_FETCH = /^(?:(?:x-)?gzip|deflate|br)(?:\s*,\s*(?:(?:x-)?gzip|deflate|br))*$/i;

/**
 * Turns off the cache that Next.js adds to fetch, even for POSTs. `cache: 'no-store'` would add
 * headers to the request.
 */
const NOT_CACHED = { next: { revalidate: 0 } };

export function sendOverNetwork(request: HttpRequest): Promise<HttpResponse> {
  const { branch, agent, url } = request;
  const isToService = branch !== undefined && agent === undefined && url.startsWith('https:');
  const ca = isToService ? privateCa() : undefined;
  return ca === undefined ? sendOnce(request) : sendWithPrivateCa(request, ca);
}

/** A rejected certificate ends the handshake, so the second attempt repeats no request. */
async function sendWithPrivateCa(request: HttpRequest, ca: PrivateCa): Promise<HttpResponse> {
  const { url } = request;
  const isUnknownCa = (error: unknown): boolean =>
    outcomeOf(error) === 'none' && codesOf(error).some((code) => UNKNOWN_CA.includes(code));
  try {
    if (!ca.hasVerified(url)) return await sendOnce(request);
  } catch (error) {
    if (!isUnknownCa(error)) throw error;
  }
  try {
    const response = await sendOnce({ ...request, agent: ca.agent });
    ca.note(url, true);
    return response;
  } catch (error) {
    if (isUnknownCa(error)) ca.note(url, false);
    throw error;
  }
}

let turnEnd: Promise<void> | undefined;

/**
 * Requests that leave together reach the node together, and share its log entry. Unlike
 * `setImmediate`, `scheduler` is not replaced by the fake timers of test runners.
 */
function endOfTurn(): Promise<void> {
  turnEnd ??= scheduler.yield().then(() => {
    turnEnd = undefined;
  });
  return turnEnd;
}

async function sendOnce(request: HttpRequest): Promise<HttpResponse> {
  const { agent, avoidsFetch, rawBytesMax } = request;
  if (avoidsFetch === true) await endOfTurn();
  if (agent !== undefined || avoidsFetch === true || rawBytesMax !== undefined)
    return await sendWithNodeHttp(request);
  const { method, url, body, headers, signal } = request;
  const response = await fetch(url, {
    method,
    headers: headersWith(headers),
    // A redirected POST becomes a GET, whose 200 proves nothing.
    redirect: 'manual',
    ...NOT_CACHED,
    ...(body === undefined ? {} : { body: body as string | Uint8Array<ArrayBuffer> }),
    ...(signal === undefined ? {} : { signal }),
  });
  const bytes = Buffer.from(await response.arrayBuffer());
  const content = (response.headers.get('content-encoding') ?? '').replace(
    UNDONE_BY_FETCH,
    'identity',
  );
  const coding = codingHeaderOf(
    response.headers.get('content-type') ?? '',
    `${content},${response.headers.get('transfer-encoding') ?? ''}`,
  );
  // fetch leaves every other coding as it is, and the body could then hide dtm's FAILURE result.
  if (isEncoded(coding, bytes)) throw unreadable(coding);
  const assentCode = response.headers.get('assent-code') ?? undefined;
  const outcome = response.headers.get('assent-outcome') ?? undefined;
  const receipt = response.headers.get('assent-barrier') ?? undefined;
  const verdict = response.headers.get('assent-verdict') ?? undefined;
  return {
    status: response.status,
    assentCode,
    outcome,
    gid: response.headers.get('assent-gid') ?? undefined,
    receipt,
    verdict,
    bytes,
    text: bytes.toString(),
  };
}

/** Throws an AttemptError unless a complete response arrives. */
export async function sendHttp(
  request: HttpRequest,
  transport: Transport = sendOverNetwork,
): Promise<HttpResponse> {
  const { method, url } = request;
  try {
    return await transport(request);
  } catch (error) {
    const reason = isError(error) && error.cause !== undefined ? error.cause : error;
    const text = `${method} ${url}: ${reasonText(reason)}`;
    // The peer responded in another protocol, and may close the next connection silently.
    const isResponse = codesOf(error).some((code) => code.startsWith('HPE_'));
    throw new AttemptError(text, outcomeOf(error), error, isResponse);
  }
}
