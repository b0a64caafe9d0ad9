// One HTTP/2 connection to one address of a gRPC service. Invariant: a request is never queued in
// node:http2, because no more are made than the service's stream limit allows. Only the part of a
// message that exceeds the service's flow-control window waits until the service reads.

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type Settings,
  sensitiveHeaders,
} from 'node:http2';
import type { Clock } from '../../../base/ports.ts';
import { type ExchangeOwner, GrpcExchange, type GrpcResult } from './exchange.ts';
import type { BudgetedConnection, FrameBudget } from './frame-budget.ts';
import type { GatedStream } from './gated-socket.ts';
import { type Headers, REPEATED_HEADERS } from './request.ts';

/** Per connection. A server may allow only 100 (RFC 9113 §6.5.2), and may announce that late. */
const STREAMS_MAX = 100;
const STREAM_ID_MAX = 2 ** 31 - 1;

/** The limit for the headers of a request, of a response, and again for its trailers. */
const HEADER_BYTES_MAX = 64 * 1024;
/** What HTTP/2 adds to the length of a header's name and value. */
const HEADER_OVERHEAD_BYTES = 32;
const SESSION_OPTIONS = {
  settings: { enablePush: false, maxHeaderListSize: HEADER_BYTES_MAX },
  maxHeaderListPairs: 512,
  // In megabytes. The payloads that wait to be sent count too, and they are bounded elsewhere.
  maxSessionMemory: 65_536,
} as const;
/**
 * The bytes that flood protection (frame-budget.ts) allows for a response's headers, and for its
 * end and the data still in transit.
 */
const HEADERS_ALLOWANCE_BYTES = 32 * 1024;
const END_ALLOWANCE_BYTES = 64 * 1024;
/** The time for this node's GOAWAY to be written. */
const CLOSE_MS_MAX = 1_000;

/** The error text for a connection that flood protection has closed (frame-budget.ts). */
export const FLOODED = 'the service sends too many frames that belong to no call';

export interface GrpcConnectionDeps {
  readonly clock: Clock;
  /** Gives the `:scheme`, and the `:authority` of calls whose URL names no host. */
  readonly origin: string;
  /** Calls `connected` later, unless the stream fails. */
  readonly dial: (connected: () => void) => GatedStream;
  readonly budget: FrameBudget;
  /** The size limit of a response. */
  readonly responseBytesMax: number;
  /** The connection has a free stream. */
  readonly free: (connection: GrpcConnection) => void;
  /** The connection takes no more calls. `why` is the network error or other cause. */
  readonly ended: (connection: GrpcConnection, why: string) => void;
}

export class GrpcConnection implements BudgetedConnection, ExchangeOwner {
  readonly #deps: GrpcConnectionDeps;
  readonly #socket: GatedStream;
  #session: ClientHttp2Session | undefined;
  readonly #exchanges = new Set<GrpcExchange>();
  /** The limit of concurrent calls. It is 0 until the server's SETTINGS arrive. */
  streamsMax = 0;
  #accountedBytes = 0;
  hasFlooded = false;
  /** The server's SETTINGS have arrived. */
  isConnected = false;
  /** Why the connection broke. */
  problem: string | undefined;
  #goaway: { readonly isError: boolean; readonly lastStreamId: number } | undefined;
  #hasEnded = false;
  #isFreeCheckScheduled = false;
  /** How many responses have begun on this connection. */
  responseCount = 0;
  /** At least one call was written. */
  wasUsed = false;
  readonly beganAtMs: number;
  #idleSinceMs: number;

  constructor(deps: GrpcConnectionDeps) {
    this.#deps = deps;
    this.beganAtMs = deps.clock.monotonicMs();
    this.#idleSinceMs = this.beganAtMs;
    deps.budget.watch(this);
    this.#socket = deps.dial(() => this.#beginSession());
    this.#socket.on('error', (error) => this.#break(error.message));
    this.#socket.on('end', () => this.#break('other side closed'));
    this.#socket.on('close', () => {
      deps.budget.forget(this);
      this.#break('closed');
      // Node does not always close the streams. Deferred, so that it reports what has arrived.
      deps.clock.defer(() => {
        for (const exchange of this.#exchanges) exchange.connectionClosed();
      });
    });
  }

  get responseBytesMax(): number {
    return this.#deps.responseBytesMax;
  }

  /** The bytes read that belong to no call, for flood protection. */
  get unaccountedBytes(): number {
    return this.#socket.bytesRead - this.#accountedBytes;
  }

  flooded(): void {
    this.hasFlooded = true;
    // Reports the flood even if the connection has ended: a service may go on sending after GOAWAY.
    this.#hasEnded = false;
    this.#break(FLOODED);
  }

  /** The connection takes no more calls. */
  get hasEnded(): boolean {
    const session = this.#session;
    // The session may have ended without having called back yet.
    return (
      this.#hasEnded ||
      this.#socket.destroyed ||
      (session !== undefined && (session.closed || session.destroyed))
    );
  }

  get isFree(): boolean {
    return this.#exchanges.size < this.streamsMax && !this.hasEnded;
  }

  isIdleSince(atMs: number): boolean {
    return this.#exchanges.size === 0 && this.#idleSinceMs <= atMs;
  }

  /** The connection must be free. @throws if the headers are too long or invalid. */
  send(headers: Headers, message: Uint8Array, ended: (result: GrpcResult) => void): GrpcExchange {
    if (this.#session === undefined) throw new Error('a call is sent without a session');
    const stream = this.#session.request(requestHeaders(headers));
    const isUnsent = this.#socket.beginRequest();
    this.wasUsed = true;
    const exchange = new GrpcExchange(stream, message, this, (result) =>
      ended(result.kind === 'interrupted' && isUnsent() ? { kind: 'unsent' } : result),
    );
    this.#exchanges.add(exchange);
    if (stream.id === STREAM_ID_MAX) this.retire();
    return exchange;
  }

  /** Stops taking calls, and closes the connection when the running ones have ended. */
  retire(why = 'closed'): void {
    this.#end(why);
    this.#closeWhenIdle();
  }

  headArrived(): void {
    this.responseCount += 1;
    this.#accountedBytes += HEADERS_ALLOWANCE_BYTES;
  }

  contentArrived(bytes: number): void {
    this.#accountedBytes += bytes;
  }

  /** After a GOAWAY with an error, Node gives all streams its code, also those that have run. */
  hasRefused({ id = 0, rstCode }: ClientHttp2Stream): boolean {
    const goaway = this.#goaway;
    if (goaway !== undefined && id > goaway.lastStreamId) return true;
    return rstCode === constants.NGHTTP2_REFUSED_STREAM && goaway?.isError !== true;
  }

  streamClosed(exchange: GrpcExchange): void {
    this.#exchanges.delete(exchange);
    this.#accountedBytes += END_ALLOWANCE_BYTES;
    if (this.#exchanges.size === 0) this.#idleSinceMs = this.#deps.clock.monotonicMs();
    this.#closeWhenIdle();
    if (this.#isFreeCheckScheduled) return;
    this.#isFreeCheckScheduled = true;
    // Deferred, so that the ending call's handler runs first: it may retire this connection.
    process.nextTick(() => {
      this.#isFreeCheckScheduled = false;
      if (this.isFree) this.#deps.free(this);
    });
  }

  #beginSession(): void {
    const createConnection = (): GatedStream => this.#socket;
    const session = connect(this.#deps.origin, { ...SESSION_OPTIONS, createConnection });
    this.#session = session;
    session.on('remoteSettings', ({ maxConcurrentStreams = STREAMS_MAX }: Settings) => {
      this.isConnected = true;
      this.streamsMax = Math.min(maxConcurrentStreams, STREAMS_MAX);
      // node:http2 would keep the request until a stream ends, and then send it unchecked.
      if (this.#exchanges.size > this.streamsMax && this.#socket.hasUnwrittenRequest)
        this.#break('the service has lowered its limit of streams');
      else if (this.isFree) this.#deps.free(this);
    });
    session.on('goaway', (code: number, lastStreamId: number) => {
      this.#goaway = { isError: code !== constants.NGHTTP2_NO_ERROR, lastStreamId };
      this.retire();
    });
    session.on('error', (error: Error) => this.#break(error.message));
    session.on('close', () => this.#break('closed'));
  }

  #closeWhenIdle(): void {
    if (!this.#hasEnded || this.#exchanges.size > 0 || this.#socket.destroyed) return;
    if (!this.isConnected) {
      this.#break('closed');
      return;
    }
    this.#session?.close();
    // The service may neither read nor close its side.
    const cancel = this.#deps.clock.after(CLOSE_MS_MAX, () => this.#break('closed'));
    this.#socket.once('close', cancel).once('finish', () => this.#break('closed'));
  }

  /** Closes the connection at once. Its calls end without a status. */
  #break(why: string): void {
    this.problem ??= why;
    this.#socket.destroy();
    this.#end(why);
  }

  #end(why: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#deps.ended(this, why);
  }
}

/** @throws if they are too long, for which Node would close the connection with all its calls. */
function requestHeaders(headers: Headers): Headers {
  const unindexed: string[] = [];
  let bytes = 0;
  for (const name in headers) {
    bytes += name.length + (headers[name]?.length ?? 0) + HEADER_OVERHEAD_BYTES;
    if (!REPEATED_HEADERS.has(name)) unindexed.push(name);
  }
  if (bytes > HEADER_BYTES_MAX) throw new Error(`its headers have ${bytes} bytes`);
  return Object.assign({ [sensitiveHeaders]: unindexed }, headers);
}
