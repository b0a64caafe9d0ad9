// The main thread's plaintext stream for a TLS connection whose socket lives in a worker thread. The
// worker reads only as far ahead as the stream's reader allows.
//
// Invariant: an error begins with `NOT_SENT` only if the thread has not sent the last request.

import { Duplex } from 'node:stream';
import { errors } from 'undici';
import { NOT_SENT } from '../../../engine/targets/index.ts';
import {
  type ConnectionMessage,
  errorOf,
  LONG_WRITE_BYTES,
  type RequestStart,
  type SerializedError,
  type SocketThread,
  sharedNowMs,
  UNCONSUMED_BYTES_MAX,
} from '../../threads/index.ts';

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

function unsent(why: string): Error {
  return new Error(`${NOT_SENT}: ${why}`);
}

/** This node delayed the request for too long, which says nothing about the service. */
export class LocalDelayError extends Error {
  constructor(why: string) {
    super(`${NOT_SENT}: ${why}`);
  }
}

/** Emits `connect`, and `unsolicited` with bytes that arrived before the request was sent. */
export class ThreadStream extends Duplex {
  bytesRead = 0;
  isConnected = false;
  readonly #thread: SocketThread;
  readonly #id: number;
  #unconsumedBytes = 0;
  readonly #isMultiplexed: boolean;
  /** How many requests the thread had sent when the connection ended. */
  #requestsSent = Infinity;
  /** HTTP/2 only: when the first request in the next write was made. */
  #requestedAtMs: number | undefined;
  #hasEnded = false;
  #waitingEnd: (() => void) | undefined;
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

  constructor(id: number, thread: SocketThread, isMultiplexed: boolean) {
    super({ allowHalfOpen: false, highWaterMark: LONG_WRITE_BYTES });
    this.#thread = thread;
    this.#id = id;
    this.#isMultiplexed = isMultiplexed;
  }

  get hasUnwrittenRequest(): boolean {
    return this.#requestedAtMs !== undefined;
  }

  /** HTTP/2 only: see `GatedStream` in ../grpc/gated-socket.ts. */
  beginRequest(): () => boolean {
    this.#requestedAtMs ??= this.#beginWait();
    const number = this.#requestsWritten + 1;
    return () => this.destroyed && Math.min(this.#requestsSent, this.#requestsWritten) < number;
  }

  onMessage(message: ConnectionMessage): void {
    if (this.destroyed) return;
    switch (message.kind) {
      case 'handshakeEnded':
        return;
      case 'opened':
        this.isConnected = true;
        this.emit('connect');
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
        this.bytesRead += message.bytes.length;
        this.#unconsumedBytes += message.bytes.length;
        this.push(message.bytes);
        return;
      case 'written':
        if (this.#unsent.length === 0) this.#confirm();
        else {
          const bytes = this.#nextPiece();
          this.#thread.send({
            kind: 'write',
            id: this.#id,
            bytes,
            requestStart: undefined,
            needsAck: true,
          });
        }
        return;
      case 'ended':
        this.#hasEnded = true;
        if (this.#endedBeforeSend(message.requestsSent)) this.destroy(unsent('other side closed'));
        else this.#endWhenRead(() => this.push(null));
        // See ../grpc/gated-socket.ts.
        if (this.#isMultiplexed) this.resume();
        return;
      case 'closed':
        this.#closed(message.error, message.requestsSent);
    }
  }

  #closed(cause: SerializedError | undefined, requestsSent: number): void {
    if (cause?.code === 'LOCAL_DELAY') this.#requestsSent = requestsSent;
    this.#confirm();
    if (cause === undefined && this.#hasEnded) return;
    const error = cause ? this.#errorOf(cause, requestsSent) : new errors.SocketError('closed');
    if (error.message.startsWith(NOT_SENT)) this.destroy(error);
    else this.#endWhenRead(() => this.destroy(error));
  }

  /**
   * Lets undici read the buffered data first, because a service may reset its connection right
   * after a complete response. An error replaces a clean end that still waits.
   */
  #endWhenRead(end: () => void): void {
    if (this.#isMultiplexed || this.readableLength === 0) {
      end();
      return;
    }
    if (this.#waitingEnd === undefined) {
      // The reader parses a chunk after this event.
      this.on('data', () => {
        if (this.readableLength === 0) process.nextTick(() => this.#waitingEnd?.());
      });
    }
    this.#waitingEnd = end;
  }

  override _read(): void {
    if (this.#unconsumedBytes < UNCONSUMED_BYTES_MAX / 2) return;
    this.#thread.send({ kind: 'taken', id: this.#id, byteCount: this.#unconsumedBytes });
    this.#unconsumedBytes = 0;
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#thread.send({ kind: 'close', id: this.#id });
    done(error);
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
    const length = this.#unsent.reduce((sum, chunk) => sum + chunk.length, 0);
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
    return Buffer.concat(taken);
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
    this.#thread.send({ kind: 'write', id: this.#id, bytes, requestStart, needsAck });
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
    this.#policyVersion = this.#thread.policyVersion;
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
    return this.isConnected ? this.#endError(message, requestsSent) : errorOf(error);
  }

  #confirm(): void {
    if (!this.#isRequestQueued()) this.#earlyResponseAtMs = undefined;
    const written = this.#written;
    this.#written = undefined;
    this.#unconfirmedBytes = 0;
    written?.();
  }
}
