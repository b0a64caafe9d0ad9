// One HTTP/2 connection to one address of a gRPC service. Invariant: a request is never queued
// here, because no more are written than the service's stream limit allows. Only the part of a
// message that exceeds the service's flow-control window waits until the service reads.

import { connect, type Socket } from 'node:net';
import type { Clock } from '../../../base/ports.ts';
import { ClientSession, type Headers } from '../../http2/index.ts';
import { TCP_KEEP_ALIVE_MS } from '../../threads/index.ts';
import { ThreadStream } from '../http/thread-connections.ts';
import { type ExchangeOwner, GrpcExchange, type GrpcResult } from './exchange.ts';
import type { BudgetedConnection, FrameBudget } from './frame-budget.ts';
import { REPEATED_HEADERS } from './request.ts';

/** Per connection. A server may allow only 100 (RFC 9113 §6.5.2), and may announce that late. */
const STREAMS_MAX = 100;

/** The limits for a response's headers, and again for its trailers. */
const HEADERS_MAX = 512;
const HEADER_BYTES_MAX = 64 * 1024;
/**
 * The bytes that flood protection (frame-budget.ts) allows for a response's headers, and for its
 * end and the data still in transit.
 */
const HEADERS_ALLOWANCE_BYTES = 32 * 1024;
const END_ALLOWANCE_BYTES = 64 * 1024;

/** The error text for a connection that flood protection has closed (frame-budget.ts). */
export const FLOODED = 'the service sends too many frames that belong to no call';

export interface GrpcConnectionDeps {
  readonly clock: Clock;
  readonly host: string;
  readonly port: number;
  /** The `:authority` of calls whose URL names no host. */
  readonly authority: string;
  readonly isPlain: boolean;
  /** Dials on a worker thread, for TLS and proxies. Undefined: the socket is on this thread. */
  readonly dialInThread: (() => ThreadStream) | undefined;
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
  readonly #session: ClientSession;
  readonly #socket: Socket | ThreadStream;
  readonly #scheme: Headers;
  readonly #origin: Headers;
  #accountedBytes = 0;
  hasFlooded = false;
  /** The server's SETTINGS have arrived. */
  isConnected = false;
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
    const { clock, host, port, dialInThread, budget } = deps;
    this.beganAtMs = clock.monotonicMs();
    this.#idleSinceMs = this.beganAtMs;
    this.#socket =
      dialInThread?.() ??
      connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
      });
    const scheme = deps.isPlain ? 'http' : 'https';
    this.#scheme = { ':scheme': scheme };
    this.#origin = { ':scheme': scheme, ':authority': deps.authority };
    budget.watch(this);
    this.#session = new ClientSession(this.#socket, {
      clock,
      headersMax: HEADERS_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      repeatedHeaders: REPEATED_HEADERS,
      settingsReceived: () => {
        this.isConnected = true;
        if (this.isFree) deps.free(this);
      },
      ending: () => this.retire(),
      streamClosed: () => this.#streamClosed(),
      closed: (why) => this.#end(why),
    });
    this.#socket.on('close', () => budget.forget(this));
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
    this.#hasEnded = true;
    this.#deps.ended(this, FLOODED);
    this.#session.destroy(FLOODED);
  }

  /** The connection takes no more calls. */
  get hasEnded(): boolean {
    // The session may have ended without having called back yet.
    return this.#hasEnded || this.#session.hasEnded;
  }

  /** The limit of concurrent calls. It is 0 until the server's SETTINGS arrive. */
  get streamsMax(): number {
    return Math.min(this.#session.streamsMax, STREAMS_MAX);
  }

  get isFree(): boolean {
    return this.#session.streamCount < this.streamsMax && !this.hasEnded;
  }

  isIdleSince(atMs: number): boolean {
    return this.#session.streamCount === 0 && this.#idleSinceMs <= atMs;
  }

  /** @throws if the headers are too long. */
  send(headers: Headers, message: Uint8Array, ended: (result: GrpcResult) => void): GrpcExchange {
    this.wasUsed = true;
    const origin = headers[':authority'] === undefined ? this.#origin : this.#scheme;
    const onResult = (result: GrpcResult): void =>
      ended(result.kind === 'interrupted' && isUnsent?.() === true ? { kind: 'unsent' } : result);
    const exchange = new GrpcExchange(this.#session, [origin, headers], message, this, onResult);
    const isUnsent = this.#socket instanceof ThreadStream ? this.#socket.beginRequest() : undefined;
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

  #streamClosed(): void {
    this.#accountedBytes += END_ALLOWANCE_BYTES;
    if (this.#session.streamCount === 0) this.#idleSinceMs = this.#deps.clock.monotonicMs();
    this.#closeWhenIdle();
    if (this.#isFreeCheckScheduled) return;
    this.#isFreeCheckScheduled = true;
    // Deferred, so that the ending call's handler runs first: it may retire this connection.
    process.nextTick(() => {
      this.#isFreeCheckScheduled = false;
      if (this.isFree) this.#deps.free(this);
    });
  }

  #closeWhenIdle(): void {
    if (!this.#hasEnded || this.#session.streamCount > 0) return;
    if (this.isConnected) this.#session.close();
    // Otherwise the socket would go on trying to connect.
    else this.#session.destroy();
  }

  #end(why: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#deps.ended(this, why);
  }
}
