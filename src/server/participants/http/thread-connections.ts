// Connections to services whose sockets live in worker threads (threads/socket-thread.ts). The main
// thread sees each as a plaintext stream.
//
// Invariant: `connect` calls back once, and a connection fails if its thread does.

import { isIP, type LookupFunction, type Socket } from 'node:net';
import { type buildConnector, errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import { asError } from '../../../base/errors.ts';
import type { Cancel } from '../../../base/ports.ts';
import { NOT_SENT } from '../../../engine/targets/index.ts';
import {
  type Address,
  type ConnectionMessage,
  type Credentials,
  errorOf,
  type IoThreads,
  LONG_WRITE_BYTES,
  type RequestStart,
  type SerializedError,
  type SocketThread,
  sharedNowMs,
  ThreadDuplex,
} from '../../threads/index.ts';
import { lengthOf } from './form.ts';
import { type ThreadDeps, TlsThreads } from './tls-threads.ts';

export interface ThreadConnectionsDeps extends ThreadDeps {
  readonly connectTimeoutMs: number;
  /** For connections without TLS. Absent: those stay on the main thread. */
  readonly ioThreads?: IoThreads | undefined;
}

interface TlsDestination {
  readonly hostname: string;
  readonly port: string;
  /** Default: the host, unless it is an address. */
  readonly servername?: string | null | undefined;
  /**
   * The target service that slow handshakes are attributed to. Default: host and port. An http://
   * origin selects an I/O thread instead of a TLS thread (`ioThreadsOf`).
   */
  readonly target?: string;
  /** For HTTP/2, with these certificates. The caller then enforces `connectTimeoutMs`. */
  readonly http2?: Credentials;
  /** For HTTP/1.1, with a client certificate. */
  readonly tls?: Credentials | undefined;
  /** The proxy to tunnel through. `lookup` then resolves the proxy's name. */
  readonly proxy?: HttpProxy | undefined;
  /** Connects without TLS even on a TLS thread, as for plaintext gRPC through a proxy. */
  readonly isPlain?: boolean;
}

const HTTPS_PORT = 443;
/**
 * A longer write is copied to the thread in pieces, each once the previous one is written. So if a
 * service stops reading, the thread buffers one piece, and not a second copy of the whole request.
 */
const PIECE_BYTES = 256 * 1024;
/**
 * Bounds the HTTP/2 bytes that the thread has not confirmed as written, because a service can
 * provoke many short frames and never read them.
 */
const UNCONFIRMED_HTTP2_BYTES_MAX = 64 * 1024;

export class ThreadConnections {
  readonly #deps: ThreadConnectionsDeps;
  readonly #threads: TlsThreads;

  constructor(deps: ThreadConnectionsDeps) {
    this.#deps = deps;
    this.#threads = new TlsThreads(deps);
  }

  /** The thread dials the addresses that `lookup` gives, and never looks a name up itself. */
  connect(
    to: TlsDestination,
    lookup: LookupFunction,
    callback: buildConnector.Callback,
  ): ThreadStream {
    const { hostname, http2, tls, proxy } = to;
    const port = to.port === '' ? HTTPS_PORT : Number(to.port);
    const target = to.target ?? `${hostname}:${port}`;
    const attempt = new Attempt(callback);
    const plain = this.ioThreadsOf(target);
    const thread = plain?.choose() ?? this.#threads.choose(target);
    const id = thread.nextId();
    const stream = new ThreadStream(id, thread, attempt, http2 !== undefined);
    thread.add(id, stream);
    if (plain === undefined) this.#threads.watch(thread, id, target, stream);
    const { clock, connectTimeoutMs } = this.#deps;
    const timedOut = (): void => {
      if (attempt.isOver) return;
      const attempted = `attempted address: ${hostname}:${port}, timeout: ${connectTimeoutMs}ms`;
      stream.destroy(
        this.isDelayedLocally(target)
          ? new LocalDelayError('its handshake waited for those of other services')
          : new errors.ConnectTimeoutError(`Connect Timeout Error (${attempted})`),
      );
    };
    // After an event loop stall the connection may be up already, so let the thread report first.
    if (http2 === undefined)
      attempt.cancelTimeout = clock.after(connectTimeoutMs, () =>
        plain === undefined ? clock.defer(timedOut) : plain.afterReading(timedOut),
      );
    addressesOf(proxy?.host ?? hostname, lookup, (error, addresses) => {
      if (error !== null) stream.destroy(error);
      if (stream.destroyed) return;
      const servername = to.servername ?? (isIP(hostname) === 0 ? hostname : undefined);
      try {
        thread.send({
          kind: 'open',
          id,
          target,
          hostname,
          port,
          servername,
          addresses,
          proxy,
          isPlain: to.isPlain ?? plain !== undefined,
          ...(http2 && { http2 }),
          ...(tls && { tls }),
        });
      } catch (cause) {
        // Sending may start the thread, which fails if the system allows no more threads.
        stream.destroy(asError(cause));
      }
    });
    return stream;
  }

  /** Whether a connection of the target is, or just was, delayed by other targets' handshakes. */
  isDelayedLocally(target: string): boolean {
    return this.#threads.isDelayedLocally(target);
  }

  /** The I/O threads for an http:// origin. Undefined: it has another scheme, or there are none. */
  ioThreadsOf(target: string): IoThreads | undefined {
    return target.startsWith('http://') ? this.#deps.ioThreads : undefined;
  }

  async close(): Promise<void> {
    await this.#threads.close();
  }
}

function addressesOf(
  hostname: string,
  lookup: LookupFunction,
  done: (error: Error | null, addresses: readonly Address[]) => void,
): void {
  if (isIP(hostname) !== 0) {
    done(null, []);
    return;
  }
  lookup(hostname, { all: true }, (error, found) => {
    done(error, Array.isArray(found) ? found : []);
  });
}

function unsent(why: string): Error {
  return new Error(`${NOT_SENT}: ${why}`);
}

/** This node delayed the request for too long, which says nothing about the service. */
export class LocalDelayError extends Error {
  constructor(why: string) {
    super(`${NOT_SENT}: ${why}`);
  }
}

/** Reports the result of connecting exactly once. */
class Attempt {
  cancelTimeout: Cancel | undefined;
  #callback: buildConnector.Callback | undefined;

  constructor(callback: buildConnector.Callback) {
    this.#callback = callback;
  }

  get isOver(): boolean {
    return this.#callback === undefined;
  }

  succeeded(stream: ThreadStream): void {
    // The cast is safe: callers use only stream methods, and the few socket methods defined below.
    this.#end()?.(null, stream as unknown as Socket);
  }

  failed(error: Error): void {
    this.#end()?.(error, null);
  }

  #end(): buildConnector.Callback | undefined {
    const callback = this.#callback;
    this.#callback = undefined;
    this.cancelTimeout?.();
    return callback;
  }
}

/** Emits `unsolicited` with bytes that arrived before the request was sent. */
export class ThreadStream extends ThreadDuplex {
  readonly #isMultiplexed: boolean;
  /** How many requests the thread had sent when the connection ended. */
  #requestsSent = Infinity;
  /** HTTP/2 only: when the first request in the next write was made. */
  #requestedAtMs: number | undefined;
  readonly #attempt: Attempt;
  #hasEnded = false;
  /** Nothing was written since data last arrived, so the next write may start a request. */
  #isBetweenRequests = true;
  #requestsWritten = 0;
  /** The length of a long write that the thread has not confirmed yet. */
  #unconfirmedBytes = 0;
  /** The part of the long write that has not been passed to the thread. */
  #unsent: Uint8Array[] = [];
  /** HTTP/2 only: bytes written since the last request for a confirmation. */
  #bytesSinceConfirmRequest = 0;
  /**
   * When data arrived during an unconfirmed long write. The service may respond without reading the
   * whole request, and the next request then waits here.
   */
  #earlyResponseAtMs: number | undefined;
  /** The version of the egress policy that allowed the next request (threads/write-gate.ts). */
  #policyVersion = 0;
  #written: (() => void) | undefined;

  constructor(id: number, thread: SocketThread, attempt: Attempt, isMultiplexed: boolean) {
    super(thread, id, false);
    this.#isMultiplexed = isMultiplexed;
    this.#attempt = attempt;
    // Until the connection has an owner that listens for errors, an error fails the attempt.
    this.on('error', (error) => attempt.failed(error));
  }

  /**
   * HTTP/2 only: announces that this tick's write contains a request. Returns a function that tells
   * whether the request was certainly never sent.
   */
  beginRequest(): () => boolean {
    if (this.writableLength > 0) {
      // `#send` marks the next write as the request's start, and only on a marked write does the
      // thread check that the request may still be sent. Corking merges the buffered frames and the
      // request into one write. Otherwise the frames could take the mark, and the request would
      // follow unchecked.
      this.cork();
      process.nextTick(() => this.uncork());
    }
    this.#requestedAtMs ??= this.#beginWait();
    const number = this.#requestsWritten + 1;
    return () => this.#requestsSent < number;
  }

  onMessage(message: ConnectionMessage): void {
    if (this.destroyed) return;
    switch (message.kind) {
      case 'handshakeEnded':
        return;
      case 'opened':
        this.#attempt.succeeded(this);
        return;
      case 'read':
        // Bytes that arrive before the request was sent would be mistaken for its response. The
        // thread sees them too, and does not send the request.
        if (
          !this.#isMultiplexed &&
          (message.requestsSent !== this.#requestsWritten || this.#isRequestQueued())
        ) {
          const { buffer, byteOffset, length } = message.bytes;
          this.destroy(this.#endError('bytes that nobody asked for', message.requestsSent));
          this.emit('unsolicited', Buffer.from(buffer, byteOffset, length));
          return;
        }
        this.#isBetweenRequests = true;
        if (!this.#isMultiplexed && this.#unconfirmedBytes > 0)
          this.#earlyResponseAtMs ??= this.#beginWait();
        this.receive(message.bytes);
        return;
      case 'written':
        if (this.#unsent.length === 0) this.#confirm();
        else {
          const bytes = this.#nextPiece();
          this.thread.send({
            kind: 'write',
            id: this.id,
            bytes,
            requestStart: undefined,
            needsAck: true,
          });
        }
        return;
      case 'ended':
        this.#hasEnded = true;
        if (this.#endedBeforeSend(message.requestsSent)) this.destroy(unsent('other side closed'));
        else this.push(null);
        return;
      case 'closed':
        if (message.error?.code === 'LOCAL_DELAY') this.#requestsSent = message.requestsSent;
        this.#confirm();
        // After a clean end, keep the stream, because its buffered data is still to be read.
        if (message.error !== undefined)
          this.destroy(this.#errorOf(message.error, message.requestsSent));
        else if (!this.#hasEnded) this.destroy(new errors.SocketError('closed'));
    }
  }

  /** Like `write`, but bypasses the stream and its `nextTick` if nothing is buffered. */
  send(bytes: Uint8Array): void {
    const isFree = this.writable && this.writableLength === 0 && this.readableLength === 0;
    if (isFree && bytes.length < LONG_WRITE_BYTES) this.#send(bytes, false);
    else this.write(bytes);
  }

  override _write(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    this._writev([{ chunk }], done);
  }

  /** Chunks that are written together are sent or refused together. */
  override _writev(chunks: readonly { chunk: Uint8Array }[], done: (error?: Error) => void): void {
    if (!this.#isMultiplexed && this.#isBetweenRequests && this.readableLength > 0) {
      done(new errors.SocketError('bytes that nobody asked for'));
      return;
    }
    this.#unsent = chunks.map(({ chunk }) => chunk);
    const length = lengthOf(this.#unsent);
    if (this.#isMultiplexed) this.#bytesSinceConfirmRequest += length;
    const needsAck =
      length >= LONG_WRITE_BYTES || this.#bytesSinceConfirmRequest >= UNCONFIRMED_HTTP2_BYTES_MAX;
    this.#send(this.#nextPiece(), needsAck);
    if (needsAck) {
      this.#written = done;
      this.#unconfirmedBytes = length;
      this.#bytesSinceConfirmRequest = 0;
    } else done();
  }

  #nextPiece(): Uint8Array {
    const chunks = this.#unsent;
    const taken: Uint8Array[] = [];
    for (
      let remainingBytes = PIECE_BYTES, part = chunks.shift();
      part !== undefined;
      part = chunks.shift()
    ) {
      taken.push(part.subarray(0, remainingBytes));
      if (part.length > remainingBytes) {
        chunks.unshift(part.subarray(remainingBytes));
        break;
      }
      remainingBytes -= part.length;
    }
    const [only] = taken;
    return taken.length === 1 && only !== undefined ? only : Buffer.concat(taken);
  }

  #send(bytes: Uint8Array, needsAck: boolean): void {
    let requestStart: RequestStart | undefined;
    if (this.#isMultiplexed ? this.#requestedAtMs !== undefined : this.#isBetweenRequests) {
      // The thread drops a request that has waited too long: another node may lead by then.
      const atMs = this.#requestedAtMs ?? this.#earlyResponseAtMs ?? this.#beginWait();
      this.#requestedAtMs = undefined;
      this.#earlyResponseAtMs = undefined;
      requestStart = { atMs, receivedBytes: this.bytesRead, policyVersion: this.#policyVersion };
      this.#requestsWritten += 1;
    }
    this.thread.send({ kind: 'write', id: this.id, bytes, requestStart, needsAck });
    this.#isBetweenRequests = false;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  /**
   * Records the egress policy version that allows the next request, and returns the time from which
   * the request's wait is measured.
   */
  #beginWait(): number {
    this.#policyVersion = this.thread.policyVersion;
    return sharedNowMs();
  }

  /** Whether a request waits behind a long write. Data that arrives now cannot be its response. */
  #isRequestQueued(): boolean {
    return this.#earlyResponseAtMs !== undefined && this.writableLength > this.#unconfirmedBytes;
  }

  /**
   * Whether a connection that had worked ended before its last request was sent. That is not the
   * service's fault.
   */
  #endedBeforeSend(requestsSent: number): boolean {
    return !this.#isMultiplexed && requestsSent > 0 && requestsSent < this.#requestsWritten;
  }

  #endError(why: string, requestsSent: number): Error {
    return this.#endedBeforeSend(requestsSent) ? unsent(why) : new errors.SocketError(why);
  }

  #errorOf(error: SerializedError, requestsSent: number): Error {
    const { message, code } = error;
    // With HTTP/2, other requests may be in progress.
    if (code === 'LOCAL_DELAY' && !(this.#isMultiplexed && this.#requestsWritten > 0))
      return new LocalDelayError(message);
    return this.#attempt.isOver ? this.#endError(message, requestsSent) : errorOf(error);
  }

  #confirm(): void {
    if (!this.#isRequestQueued()) this.#earlyResponseAtMs = undefined;
    const written = this.#written;
    this.#written = undefined;
    this.#unconfirmedBytes = 0;
    written?.();
  }
}
