// One reusable HTTP/1.1 connection to a service: an undici client that is given a single socket.
// undici writes and parses. This file adds what it cannot know: whether a response can be trusted.
//
// Invariants: it serves one call at a time. `onRequestStart` comes once connected, right before the
// write. Exactly one of `onResponseEnd` and `onResponseError` follows, after the connection is back
// in the pool or closed. No request is written twice.

import type { Socket } from 'node:net';
import { type buildConnector, Client, type Dispatcher, errors } from 'undici';
import type { FairScheduler, PacedTask } from '../fair-scheduler.ts';
import { RESPONSE_HEADER_BYTES_MAX } from '../paced-reading.ts';
import type { DispatchedCall, RequestController, ResponseHeaders } from './ports.ts';
import { LocalDelayError } from './thread-stream.ts';

export interface ConnectionDeps {
  readonly scheduler: FairScheduler;
  /** The target service (scheme, host and port), which is the key for fair scheduling. */
  readonly origin: string;
  /** Calls `connected` later, unless the socket fails. */
  readonly dial: (connected: () => void) => Socket;
  readonly requestOf: (call: DispatchedCall) => Dispatcher.DispatchOptions;
  /** The connection is open and idle. */
  readonly freed: (connection: Http1Connection) => void;
  /** An idle connection was lost before the call's request was written, so another may take it. */
  readonly returned: (call: DispatchedCall) => void;
  /** An unsolicited response has arrived after the call of this transaction. */
  readonly onDuplicateResponse: (gid: string | undefined) => void;
  /**
   * The service closed the connection while it was idle, or before responding to the next request.
   */
  readonly closedByService: (connection: Http1Connection) => void;
  readonly closed: (connection: Http1Connection) => void;
}

/** `ended`: the response or an error is complete, and waits for its turn to be reported. */
type Phase = 'idle' | 'unwritten' | 'written' | 'ended';

/**
 * The pool closes idle connections and the call has a deadline, so undici's only timer is for a
 * keep-alive timeout that the service announces.
 */
const CLIENT_OPTIONS = {
  headersTimeout: 0,
  bodyTimeout: 0,
  keepAliveTimeout: 600_000,
  maxHeaderSize: RESPONSE_HEADER_BYTES_MAX,
} as const;
/**
 * Matches a response other than 408, which some servers send when they close an idle connection.
 */
const UNSOLICITED_RESPONSE = /HTTP\/\d\.\d +(?!408)\d{3}/;
const CONTINUE = /^HTTP\/1\.\d 100\b/;

export class Http1Connection implements RequestController {
  /** The connection must not be reused after this time. */
  idleUntilMs = Infinity;
  /** When the connection last became idle. */
  idleSinceMs = -Infinity;
  /** The path and the status of the last request that got a response. Undefined: there was none. */
  lastPath: string | undefined;
  status = 0;

  readonly #deps: ConnectionDeps;
  readonly #client: Client;
  readonly #reportTask: PacedTask;
  #socket: Socket | undefined;
  #isClosed = false;
  #phase: Phase = 'idle';
  #call: DispatchedCall | undefined;
  #lastGid: string | undefined;
  /** The last bytes that arrived for the current request. */
  #lastChunk: Buffer | undefined;
  /** Why the current call has no response, or why it does not want its request written. */
  #error: Error | undefined;

  constructor(deps: ConnectionDeps) {
    this.#deps = deps;
    this.#reportTask = { target: deps.origin, proceed: () => this.#report(), isWaiting: false };
    this.#client = new Client(deps.origin, {
      connect: (_options, done) => this.#connect(done),
      ...CLIENT_OPTIONS,
    });
  }

  /**
   * The connection served an earlier request, whose duplicate response could pass for this one's.
   */
  get isReused(): boolean {
    return (this.#phase === 'written' || this.#phase === 'ended') && this.lastPath !== undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed || this.#socket?.destroyed === true;
  }

  get hasUnread(): boolean {
    return this.#phase === 'ended' || (this.#socket?.readableLength ?? 0) > 0;
  }

  /** The connection must be new or idle. */
  send(call: DispatchedCall): void {
    this.#call = call;
    this.#phase = 'unwritten';
    this.#client.dispatch(this.#deps.requestOf(call), this.#handler);
  }

  abort(reason: Error): void {
    if (this.#phase === 'unwritten') this.#error = reason;
    else this.close(reason);
  }

  /** Closes the connection. Its call, if any, ends with this error. */
  close(error: Error): void {
    const call = this.#takeCall();
    this.#disconnect(error);
    this.#deps.closed(this);
    call?.onResponseError(this, error);
  }

  readonly #handler: Dispatcher.DispatchHandler = {
    onRequestStart: () => {
      this.#call?.onRequestStart(this);
      // undici then writes nothing, and keeps the socket.
      if (this.#error !== undefined) throw this.#error;
      if (this.#call !== undefined) this.#phase = 'written';
    },
    onResponseStart: (_controller, status, headers) => this.#responseStarted(status, headers),
    onResponseData: (_controller, chunk) => {
      if (this.#phase === 'written') this.#call?.onResponseData(this, chunk);
    },
    onResponseEnd: () => {
      if (this.#phase !== 'written') return;
      this.#phase = 'ended';
      // undici first parses what came with the response, which may be a second response.
      queueMicrotask(() => this.#checkSurplus());
    },
    onResponseError: (_controller, error) => {
      // An invalid request is not the connection's fault, and would fail on every other one too.
      const isInvalid = error instanceof errors.InvalidArgumentError && this.#socket !== undefined;
      if (this.#phase === 'unwritten' && (error === this.#error || isInvalid)) this.#release(error);
      else this.#fail(error);
    },
  };

  /** The listeners come before undici's, which takes a reset for the end of an unframed body. */
  #connect(done: buildConnector.Callback): void {
    const socket = this.#deps.dial(() => {
      if (this.#isClosed) return;
      done(null, socket);
      // This sees each chunk right before undici parses it.
      socket.on('data', (chunk: Buffer) => {
        if (this.#phase === 'written') this.#lastChunk = chunk;
        else this.#onUnsolicited(chunk);
      });
    });
    this.#socket = socket;
    socket.on('unsolicited', (bytes: Buffer) => this.#reportUnsolicited(bytes));
    socket.on('error', (error) => this.#lost(error));
    socket.on('close', () => {
      if (!this.#isClosed) this.#fail(new errors.SocketError('closed'));
    });
  }

  #responseStarted(status: number, headers: ResponseHeaders): void {
    if (status < 200 || this.#phase !== 'written') return;
    const coding = headers['transfer-encoding'];
    if (coding !== undefined && String(coding).trim().toLowerCase() !== 'chunked') {
      this.#fail(new errors.HTTPParserError('the transfer coding is not "chunked"'));
      return;
    }
    this.status = status;
    this.#call?.onResponseStart(this, status, headers);
    // A 204 has no body, but undici would miss the one that some services announce.
    if (status !== 204 || Number(headers['content-length'] ?? 0) === 0) return;
    this.#phase = 'ended';
    this.#disconnect(NOT_REUSABLE);
    this.#report();
  }

  #checkSurplus(): void {
    const socket = this.#socket;
    if (this.#phase !== 'ended' || socket === undefined) return;
    // undici breaks a connection on which anything follows the response.
    if (socket.errored instanceof errors.SocketError && this.#lastChunk !== undefined)
      this.#onUnsolicited(this.#lastChunk.subarray(1));
    else if (socket.readableLength > 0) socket.read(socket.readableLength);
    this.#report();
  }

  #onUnsolicited(bytes: Buffer): void {
    this.#reportUnsolicited(bytes);
    const error = new errors.SocketError('bytes that nobody asked for');
    if (this.#phase === 'ended') this.#disconnect(error);
    else this.#fail(error);
  }

  /** The pool then ends the calls on reused connections, also one whose response has just ended. */
  #reportUnsolicited(bytes: Buffer): void {
    const isBehindResponse = this.#phase === 'ended';
    if (!isBehindResponse && this.lastPath === undefined) return;
    const text = bytes.toString('latin1');
    if (UNSOLICITED_RESPONSE.test(text))
      this.#deps.onDuplicateResponse(isBehindResponse ? this.#call?.gid : this.#lastGid);
    else if (text.includes(' 408 ')) this.#deps.closedByService(this);
  }

  #lost(error: Error): void {
    if (this.#isClosed || this.#phase === 'ended') return;
    const isLocal = error instanceof LocalDelayError || error instanceof errors.InformationalError;
    if (!isLocal && this.#lastChunk === undefined) this.#deps.closedByService(this);
    this.#fail(this.#explained(error));
  }

  /** Replaces undici's errors that do not name their cause. */
  #explained(error: Error): Error {
    if (CONTINUE.test(this.#lastChunk?.toString('latin1', 0, 16) ?? ''))
      return new errors.HTTPParserError('100 Continue was not asked for');
    if (!(error instanceof errors.ResponseContentLengthMismatchError)) return error;
    return new errors.HTTPParserError(
      'Content-Length is repeated, does not fit the body, or stands beside Transfer-Encoding or a malformed header',
    );
  }

  #fail(error: Error): void {
    if (this.#phase === 'ended' || this.#isClosed) return;
    const wasIdle = this.#phase === 'unwritten' && this.idleSinceMs > -Infinity;
    if (this.#phase === 'idle' || wasIdle) {
      const call = this.#takeCall();
      this.close(error);
      if (call !== undefined) this.#deps.returned(call);
      return;
    }
    this.#phase = 'ended';
    this.#error = error;
    this.#disconnect(error);
    this.#report();
  }

  /** Takes turns, because a thousand calls may end at once, as when their service dies. */
  #report(): void {
    if (this.#phase !== 'ended' || !this.#deps.scheduler.mayContinue(this.#reportTask)) return;
    if (this.#error !== undefined) {
      this.close(this.#error);
      return;
    }
    this.lastPath = this.#call?.path;
    this.#lastGid = this.#call?.gid;
    this.idleUntilMs = Infinity;
    this.#release();
  }

  /** Ends the call, with its response or with the reason why its request was not written. */
  #release(error?: Error): void {
    const call = this.#takeCall();
    // If a service responds before it has read the whole request, it may never read the rest.
    if (this.isClosed || (this.#socket?.writableLength ?? 0) > 0) this.close(NOT_REUSABLE);
    else this.#deps.freed(this);
    if (error === undefined) call?.onResponseEnd();
    else call?.onResponseError(this, error);
  }

  #takeCall(): DispatchedCall | undefined {
    const call = this.#call;
    this.#call = undefined;
    this.#phase = 'idle';
    this.#lastChunk = undefined;
    this.#error = undefined;
    return call;
  }

  #disconnect(error: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket?.destroy();
    void this.#client.destroy(error);
  }
}

/** Closes a connection that has no call. */
export const NOT_REUSABLE: Error = new Error('the connection is not reused');
