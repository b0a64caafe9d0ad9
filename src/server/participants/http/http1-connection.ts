// One reusable HTTP/1.1 connection to a service, with or without TLS.
//
// Invariants: it serves one call at a time. `onRequestStart` comes once connected, right before the
// write. Exactly one of `onResponseEnd` and `onResponseError` follows, after the connection is back
// in the pool or closed. No request is written twice.

import { connect, type LookupFunction, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import { isSelfConnect } from '../../../base/ip.ts';
import type { Cancel, Clock } from '../../../base/ports.ts';
import type { HttpMethod } from '../../../engine/transaction/index.ts';
import { type Credentials, TCP_KEEP_ALIVE_MS } from '../../threads/index.ts';
import type { FairScheduler, PacedTask } from '../fair-scheduler.ts';
import { isConnectionHeader, virtualHostIn } from './call-headers.ts';
import type { HttpBody } from './form.ts';
import { type LastHead, ResponseReader } from './http1-response.ts';
import { LocalDelayError, type ThreadConnections, ThreadStream } from './thread-connections.ts';

/** Aborts the current request. Valid from `onRequestStart` until the request ends. */
export interface RequestController {
  abort(reason: Error): void;
  /** Part of the response has arrived, and waits for `FairScheduler` to let it be read. */
  readonly hasUnread?: boolean;
}

/** What a connection reports. */
export interface ResponseHandler {
  onRequestStart(controller: RequestController): void;
  onResponseStart(
    controller: RequestController,
    status: number,
    headers: Readonly<Record<string, string>>,
  ): void;
  onResponseData(controller: RequestController, chunk: Buffer): void;
  onResponseEnd(): void;
  onResponseError(controller: RequestController | undefined, error: Error): void;
}

export interface WrittenRequest {
  readonly handler: ResponseHandler;
  readonly path: string;
  readonly gid: string | undefined;
  /** The request line and headers, in latin1. */
  readonly head: string;
  readonly body: HttpBody;
  readonly bodyBytes: number;
}

export interface ConnectionDeps {
  readonly clock: Clock;
  readonly scheduler: FairScheduler;
  readonly lookup: LookupFunction;
  /** The worker threads that run sockets. Undefined: the socket is on this thread. */
  readonly threads: ThreadConnections | undefined;
  /** The target service (scheme, host and port), which is the key for fair scheduling. */
  readonly target: string;
  readonly hostname: string;
  readonly port: number;
  /** For TLS: the proxy to tunnel through. */
  readonly tunnel: HttpProxy | undefined;
  readonly tls?: Credentials | undefined;
  readonly connectTimeoutMs: number;
  readonly lastHead: LastHead;
  /** The connection is open and idle. */
  readonly freed: (connection: Http1Connection) => void;
  /** An unsolicited response has arrived after the call of this transaction. */
  readonly onDuplicateResponse: (gid: string | undefined) => void;
  /**
   * The service closed the connection while it was idle, or before responding to the next request.
   */
  readonly closedByService: (connection: Http1Connection) => void;
  /** The connection is closed. */
  readonly closed: (connection: Http1Connection) => void;
}

const READ_BYTES = 16 * 1024;
/** Shared by all connections: each read is consumed before the next one. */
const READ_BUFFER = Buffer.allocUnsafeSlow(READ_BYTES);
/** Smaller requests are copied into one buffer, which costs less than several writes. */
const COPIED_BYTES_MAX = 16 * 1024;
/**
 * Matches a response other than 408, which some servers send when they close an idle connection.
 */
const UNSOLICITED_RESPONSE = /HTTP\/\d\.\d +(?!408)\d{3}/;
const UNSOLICITED_BYTES_MAX = 1024;
const NO_HEADERS: Readonly<Record<string, string>> = {};

/** An HTTP/1.1 connection that uses no HTTP library, with or without TLS. */
export class Http1Connection implements RequestController {
  /** The connection must not be reused after this time. */
  idleUntilMs = Infinity;
  /** When the connection last became idle. */
  idleSinceMs = -Infinity;
  /** The path of the last request that got a response. Undefined: there was none. */
  lastPath: string | undefined;

  readonly #deps: ConnectionDeps;
  readonly #socket: Duplex;
  readonly #reader: ResponseReader;
  readonly #readTask: PacedTask;
  /** Received bytes that wait for the scheduler. Nothing more is read meanwhile. */
  #unread: Buffer | undefined;
  /** An error that is reported to the call when the scheduler next runs this connection. */
  #pendingError: Error | undefined;
  #cancelConnectTimeout: Cancel | undefined;
  #request: WrittenRequest | undefined;
  #isWritten = false;
  #hasResponse = false;
  #lastGid: string | undefined;
  /** The service has closed its side after the bytes in `#unread`. */
  #hasEnded = false;

  /** Connects in order to write this request. */
  constructor(deps: ConnectionDeps, first: WrittenRequest) {
    this.#deps = deps;
    this.#reader = new ResponseReader(deps.lastHead);
    this.#request = first;
    this.#readTask = { target: deps.target, proceed: () => this.#proceed(), isWaiting: false };
    this.#socket = deps.threads === undefined ? this.#dial() : this.#dialInThread(deps.threads);
    this.#socket.on('end', () => this.#ended());
    this.#socket.on('error', (error) => this.#lost(error));
    this.#socket.on('close', () => {
      this.#fail(new errors.SocketError('closed'));
      // The pool keeps the connection until its call has been notified.
      if (this.#pendingError === undefined) deps.closed(this);
    });
  }

  #dial(): Socket {
    const { hostname, port, lookup, clock, connectTimeoutMs } = this.#deps;
    const socket = connect({
      host: hostname,
      port,
      lookup,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
      onread: { buffer: READ_BUFFER, callback: (length, buffer) => this.#read(length, buffer) },
    });
    socket.on('connect', () => {
      if (isSelfConnect(socket)) {
        socket.resetAndDestroy();
        this.close(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }));
      } else this.#connected();
    });
    this.#cancelConnectTimeout = clock.after(connectTimeoutMs, () => {
      // After an event loop stall the connection may be up already, so let the socket report first.
      clock.defer(() => this.#connectTimedOut());
    });
    return socket;
  }

  #dialInThread(threads: ThreadConnections): ThreadStream {
    const { hostname, port, lookup, target, tunnel, tls } = this.#deps;
    const stream = threads.connect(
      { hostname, port: String(port), target, proxy: tunnel, tls },
      lookup,
      (...[error]) => {
        if (error === null) this.#connected();
      },
    );
    stream.on('data', (bytes: Buffer) => {
      if (!this.#read(bytes.length, bytes)) stream.pause();
    });
    stream.on('unsolicited', (bytes: Buffer) => this.#onUnsolicited(bytes));
    return stream;
  }

  /** The status of the last response. */
  get status(): number {
    return this.#reader.status;
  }

  /**
   * The connection served an earlier request, whose duplicate response could pass for this one's.
   */
  get isReused(): boolean {
    return this.#isWritten && this.lastPath !== undefined;
  }

  /** How long the connection may stay idle. */
  get keepAliveMs(): number {
    return this.#reader.keepAliveMs;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Check this after each callback, because a call may abort its request in one. */
  get #isBusy(): boolean {
    return this.#request !== undefined;
  }

  /** The connection must be open and idle. */
  send(request: WrittenRequest): void {
    this.#request = request;
    this.#isWritten = false;
    this.#hasResponse = false;
    request.handler.onRequestStart(this);
    if (!this.#isBusy) return;
    this.#isWritten = true;
    this.#reader.reset();
    this.#write(request);
  }

  abort(reason: Error): void {
    const request = this.#request;
    if (this.#isWritten) {
      this.close(reason);
    } else if (request !== undefined) {
      this.#request = undefined;
      this.#deps.freed(this);
      request.handler.onResponseError(this, reason);
    }
  }

  /** Closes the connection. Its call, if any, ends with this error. */
  close(error: Error): void {
    this.#cancelConnectTimeout?.();
    this.#cancelConnectTimeout = undefined;
    this.#socket.destroy();
    const request = this.#request;
    this.#request = undefined;
    request?.handler.onResponseError(this, error);
  }

  #connected(): void {
    this.#cancelConnectTimeout?.();
    this.#cancelConnectTimeout = undefined;
    if (this.#request !== undefined) this.send(this.#request);
  }

  get hasUnread(): boolean {
    return this.#unread !== undefined;
  }

  #connectTimedOut(): void {
    // Already connected or closed.
    if (this.#cancelConnectTimeout === undefined) return;
    const { hostname, port, connectTimeoutMs } = this.#deps;
    const attempted = `attempted address: ${hostname}:${port}, timeout: ${connectTimeoutMs}ms`;
    this.close(new errors.ConnectTimeoutError(`Connect Timeout Error (${attempted})`));
  }

  #write({ head, body, bodyBytes }: WrittenRequest): void {
    const socket = this.#socket;
    if (body === null || bodyBytes === 0) {
      socket.write(head, 'latin1');
      return;
    }
    const chunks = body instanceof Uint8Array ? [body] : body;
    // Corked into one write, because a socket thread sends or refuses each write as a whole.
    if (head.length + bodyBytes > COPIED_BYTES_MAX) {
      socket.cork();
      socket.write(head, 'latin1');
      for (const part of chunks) socket.write(part);
      socket.uncork();
      return;
    }
    const bytes = Buffer.allocUnsafe(head.length + bodyBytes);
    let at = bytes.write(head, 'latin1');
    for (const part of chunks) {
      bytes.set(part, at);
      at += part.length;
    }
    if (socket instanceof ThreadStream) socket.send(bytes);
    else socket.write(bytes);
  }

  /** False: stop reading for now. */
  #read(length: number, buffer: Uint8Array): boolean {
    // Unsolicited bytes are not queued, or they could pass as the response to a later request.
    if (!this.#isWritten) {
      this.close(new errors.SocketError('bytes that nobody asked for'));
      this.#onUnsolicited(Buffer.from(buffer.buffer, buffer.byteOffset, length));
      return false;
    }
    if (this.#deps.scheduler.mayContinue(this.#readTask)) {
      this.#consume(buffer as Buffer, length);
      return true;
    }
    this.#unread = Buffer.from(buffer.subarray(0, length));
    return false;
  }

  #onUnsolicited(bytes: Buffer): void {
    if (this.lastPath === undefined) return;
    if (isResponse(bytes)) this.#deps.onDuplicateResponse(this.#lastGid);
    else if (bytes.includes(' 408 ')) this.#deps.closedByService(this);
  }

  #lost(error: Error): void {
    const isByService = !(error instanceof LocalDelayError);
    if (isByService && (!this.#isBusy || !this.#hasResponse)) this.#deps.closedByService(this);
    this.#fail(error);
  }

  /**
   * Reports the error through the scheduler, because a thousand calls may fail at once when a
   * service dies.
   */
  #fail(error: Error): void {
    if (this.#pendingError !== undefined) return;
    if (!this.#isBusy || this.#deps.scheduler.mayContinue(this.#readTask)) this.close(error);
    else this.#pendingError = error;
  }

  #proceed(): void {
    const unread = this.#unread;
    this.#unread = undefined;
    const pendingError = this.#pendingError;
    // What arrived before the error may be a complete response.
    if (unread !== undefined && (pendingError !== undefined || !this.isClosed)) {
      this.#consume(unread, unread.length);
      if (this.#hasEnded) this.#ended();
      else this.#socket.resume();
    }
    if (pendingError === undefined) return;
    this.close(pendingError);
    this.#pendingError = undefined;
    if (this.#socket.closed) this.#deps.closed(this);
  }

  #consume(bytes: Buffer, length: number): void {
    const handler = this.#isWritten ? this.#request?.handler : undefined;
    if (handler === undefined) {
      this.close(new errors.SocketError('bytes that nobody asked for'));
      return;
    }
    let data: Buffer | undefined;
    try {
      data = this.#reader.read(bytes, length);
    } catch (error) {
      const isRefused =
        error instanceof errors.HTTPParserError || error instanceof errors.HeadersOverflowError;
      if (!isRefused) throw error;
      this.close(error);
      return;
    }
    const { surplus } = this.#reader;
    if (surplus !== undefined && this.isReused && isResponse(surplus)) {
      // The first of the two may be a duplicate response to the previous call.
      const gid = this.#request?.gid;
      this.close(new errors.SocketError('two responses to one request'));
      this.#deps.onDuplicateResponse(gid);
      return;
    }
    this.#report(handler, data);
  }

  #report(handler: ResponseHandler, data: Buffer | undefined): void {
    const { status, isComplete } = this.#reader;
    if (status !== 0 && !this.#hasResponse) {
      this.#hasResponse = true;
      handler.onResponseStart(this, status, this.#headers());
    }
    if (data !== undefined && this.#isBusy) handler.onResponseData(this, data);
    if (isComplete && this.#isBusy) this.#complete(handler);
  }

  /** Only the headers that callers use. */
  #headers(): Readonly<Record<string, string>> {
    const { location, contentEncoding, retryAfter, challenge, receipt } = this.#reader;
    // The usual verdict changes nothing.
    const verdict = this.#reader.verdict === 'success' ? undefined : this.#reader.verdict;
    if ((location ?? contentEncoding ?? retryAfter ?? challenge ?? verdict) === undefined)
      return receipt === undefined ? NO_HEADERS : { 'assent-barrier': receipt };
    return {
      ...(receipt === undefined ? {} : { 'assent-barrier': receipt }),
      ...(verdict === undefined ? {} : { 'assent-verdict': verdict }),
      ...(location === undefined ? {} : { location }),
      ...(retryAfter === undefined ? {} : { 'retry-after': retryAfter }),
      ...(challenge === undefined ? {} : { 'www-authenticate': challenge }),
      ...(contentEncoding === undefined ? {} : { 'content-encoding': contentEncoding }),
    };
  }

  #complete(handler: ResponseHandler): void {
    this.lastPath = this.#request?.path;
    this.#lastGid = this.#request?.gid;
    this.#request = undefined;
    this.#isWritten = false;
    this.idleUntilMs = Infinity;
    const { keepsAlive, surplus } = this.#reader;
    // If a service responds before it has read the whole request, it may never read the rest.
    if (keepsAlive && this.#socket.writableLength === 0) this.#deps.freed(this);
    else this.#socket.destroy();
    if (surplus !== undefined) this.#onUnsolicited(surplus);
    handler.onResponseEnd();
  }

  #ended(): void {
    if (this.#unread !== undefined) {
      this.#hasEnded = true;
    } else if (this.#request !== undefined && this.#isWritten && this.#reader.endsWithConnection) {
      this.#complete(this.#request.handler);
    } else {
      this.#lost(new errors.SocketError('other side closed'));
    }
  }
}

function isResponse(bytes: Buffer): boolean {
  return UNSOLICITED_RESPONSE.test(bytes.toString('latin1', 0, UNSOLICITED_BYTES_MAX));
}

// ------------------------------------------------------------------------------------------------
// The head of an HTTP/1.1 request. Invariant: no part of a call can end or add a line. A forbidden
// character ends the call with an `InvalidArgumentError`, as in undici.

const INVALID_IN_PATH = /[^\x21-\x7e\x80-\xff]/;
const HEADER_NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
const INVALID_IN_VALUE = /[^\t\x20-\x7e\x80-\xff]/;

export class RequestHeads {
  /** The URL's host, with the port unless it is the default. */
  readonly #host: string;
  readonly #origin: string;
  readonly #proxyLine: string;
  /** Most calls have the same headers, so the lines of the last ones are kept. */
  #lastHeaders: readonly string[] | undefined;
  #lastLines = '';
  /** The lines up to the last header's value. Signed calls differ only in that value. */
  #lastPrefix = '';

  /** With a `proxy`, requests are sent to it in plaintext, in absolute form. */
  constructor(host: string, proxy?: HttpProxy) {
    this.#host = host;
    this.#origin = proxy === undefined ? '' : `http://${host}`;
    const authorization = proxy?.authorization;
    this.#proxyLine =
      authorization === undefined ? '' : `Proxy-Authorization: ${authorization}\r\n`;
  }

  /** Every character stands for one byte. `headers`: names and values, alternating. */
  make(
    method: HttpMethod,
    path: string,
    headers: readonly string[],
    bodyBytes: number,
  ): string | Error {
    if (!path.startsWith('/') || INVALID_IN_PATH.test(path)) {
      return new errors.InvalidArgumentError('invalid request path');
    }
    if (headers !== this.#lastHeaders) {
      const lines = this.#linesOf(headers);
      if (lines instanceof Error) return lines;
      this.#lastLines = lines;
      this.#lastHeaders = headers;
    }
    const length = method === 'GET' && bodyBytes === 0 ? '' : `Content-Length: ${bodyBytes}\r\n`;
    return `${method} ${this.#origin}${path} HTTP/1.1\r\n${this.#lastLines}${length}\r\n`;
  }

  #linesOf(headers: readonly string[]): string | Error {
    const last = headers.at(-1) ?? '';
    if (differInLastOnly(headers, this.#lastHeaders) && !INVALID_IN_VALUE.test(last)) {
      return `${this.#lastPrefix}${last}\r\n`;
    }
    const hasHost = virtualHostIn(headers) !== undefined;
    let lines = `${hasHost ? '' : `Host: ${this.#host}\r\n`}Connection: keep-alive\r\n${this.#proxyLine}`;
    for (let i = 0; i + 1 < headers.length; i += 2) {
      const name = headers[i] ?? '';
      const value = headers[i + 1] ?? '';
      if (!HEADER_NAME.test(name) || (isConnectionHeader(name) && name !== 'Host')) {
        return new errors.InvalidArgumentError('invalid header key');
      }
      if (INVALID_IN_VALUE.test(value)) {
        return new errors.InvalidArgumentError(`invalid ${name} header`);
      }
      lines += `${name}: ${value}\r\n`;
    }
    this.#lastPrefix = lines.slice(0, -last.length - 2);
    return lines;
  }
}

function differInLastOnly(a: readonly string[], b: readonly string[] | undefined): boolean {
  if (a.length === 0 || a.length !== b?.length) return false;
  for (let i = 0; i < a.length - 1; i += 1) if (a[i] !== b[i]) return false;
  return true;
}
