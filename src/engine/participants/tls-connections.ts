// Connections to services with TLS, for undici. Their encryption is done in a thread of its own (tls-thread.ts says
// why), and here each of them is a stream of plain bytes.
//
// Owns: the thread, which begins with the first connection. Invariant: `connect` reports once, and a connection that it
// has handed over ends with an error if the thread does.

import { isIP, type LookupFunction, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { Worker } from 'node:worker_threads';
import { type buildConnector, errors } from 'undici';
import type { Cancel, Clock } from '../../raft/index.ts';
import type { Address, ErrorText, FromThread, ThreadData, ToThread } from './tls-thread.ts';

export interface TlsConnectionsParts {
  readonly clock: Clock;
  readonly connectTimeoutMs: number;
  readonly sendDelayMsMax: number;
  /** PEM text; undefined: those of Node. */
  readonly authorities?: string;
  /** The program of the thread. */
  readonly threadFile?: URL;
}

const THREAD_FILE = new URL('./tls-thread.js', import.meta.url);
const HTTPS_PORT = 443;
const UNTAKEN_BYTES_MAX = 64 * 1024;
const LONG_WRITE_BYTES = 16 * 1024;

export class TlsConnections {
  readonly #parts: TlsConnectionsParts;
  readonly #streams = new Map<number, ThreadStream>();
  #thread: Worker | undefined;
  #lastId = 0;

  constructor(parts: TlsConnectionsParts) {
    this.#parts = parts;
  }

  /** The thread dials the addresses that `lookup` gives, and never looks a name up itself. */
  connect(
    { hostname, port, servername }: buildConnector.Options,
    lookup: LookupFunction,
    callback: buildConnector.Callback,
  ): void {
    const { clock, connectTimeoutMs } = this.#parts;
    const at = { hostname, port: port === '' ? HTTPS_PORT : Number(port) };
    this.#lastId += 1;
    const id = this.#lastId;
    const attempt = new Attempt(callback);
    const stream = new ThreadStream(id, (message) => this.#tell(message), attempt);
    this.#streams.set(id, stream);
    stream.once('close', () => this.#streams.delete(id));
    attempt.cancelTimeout = clock.after(connectTimeoutMs, () => {
      // If this process was held up, the connection may stand already, and the thread's message says so first.
      clock.defer(() => {
        if (attempt.isOver) return;
        const attempted = `attempted address: ${hostname}:${at.port}, timeout: ${connectTimeoutMs}ms`;
        stream.destroy(new errors.ConnectTimeoutError(`Connect Timeout Error (${attempted})`));
      });
    });
    this.#addressesOf(hostname, lookup, (error, addresses) => {
      if (error !== null) stream.destroy(error);
      if (stream.destroyed) return;
      const name = isIP(hostname) === 0 ? (servername ?? hostname) : undefined;
      try {
        this.#tell({ kind: 'open', id, ...at, servername: name, addresses });
      } catch (cause) {
        // The system may allow no further thread.
        stream.destroy(asError(cause));
      }
    });
  }

  async close(): Promise<void> {
    this.#breakAll(new Error('closed'));
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.terminate();
  }

  #addressesOf(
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

  #tell(message: ToThread): void {
    if (message.kind === 'open') this.#thread ??= this.#startThread();
    this.#thread?.postMessage(message, message.kind === 'write' ? [message.bytes.buffer] : []);
  }

  #startThread(): Worker {
    const workerData: ThreadData = {
      authorities: this.#parts.authorities,
      untakenBytesMax: UNTAKEN_BYTES_MAX,
      longWriteBytes: LONG_WRITE_BYTES,
      sendDelayMsMax: this.#parts.sendDelayMsMax,
    };
    const { threadFile = THREAD_FILE } = this.#parts;
    const thread = new Worker(threadFile, { workerData, name: 'tls' });
    thread.unref();
    thread.on('message', (message: FromThread) => this.#streams.get(message.id)?.hear(message));
    let cause = new Error('the thread for TLS has ended');
    thread.on('error', (error) => {
      cause = asError(error);
    });
    thread.on('exit', () => {
      if (this.#thread !== thread) return;
      // The next connection starts another one.
      this.#thread = undefined;
      this.#breakAll(cause);
    });
    return thread;
  }

  #breakAll(error: Error): void {
    for (const stream of this.#streams.values()) stream.destroy(error);
  }
}

/** Tells once whether a connection stands. */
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
    // undici only needs what every stream has, and the few functions of a socket below.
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

class ThreadStream extends Duplex {
  readonly #id: number;
  readonly #tell: (message: ToThread) => void;
  readonly #attempt: Attempt;
  #hasEnded = false;
  #isClosedThere = false;
  #untakenBytes = 0;
  #receivedBytes = 0;
  /** Nothing was written since the last bytes arrived. So the next ones that are may begin a request. */
  #isBetweenRequests = true;
  #requestsWritten = 0;
  /** Of a long write that is not confirmed yet. */
  #unconfirmedBytes = 0;
  /**
   * When something was heard while a long write was not confirmed, in nanoseconds. The service may answer without reading
   * the whole request, and the next one then waits here.
   */
  #answeredEarlyAt: bigint | undefined;
  #written: (() => void) | undefined;

  constructor(id: number, tell: (message: ToThread) => void, attempt: Attempt) {
    super({ allowHalfOpen: false, highWaterMark: LONG_WRITE_BYTES });
    this.#id = id;
    this.#tell = tell;
    this.#attempt = attempt;
    // Whoever has the connection listens as well. Before, it is the attempt that fails.
    this.on('error', (error) => attempt.failed(error));
  }

  hear(message: FromThread): void {
    if (this.destroyed) return;
    switch (message.kind) {
      case 'opened':
        this.#attempt.succeeded(this);
        return;
      case 'read':
        // The thread is about to find out, and will not send the request. This would be taken for its answer.
        if (message.requestsSent !== this.#requestsWritten || this.#isRequestQueued()) {
          this.destroy(new errors.SocketError('bytes that nobody asked for'));
          return;
        }
        this.#untakenBytes += message.bytes.length;
        this.#receivedBytes += message.bytes.length;
        this.#isBetweenRequests = true;
        if (this.#unconfirmedBytes > 0) this.#answeredEarlyAt ??= process.hrtime.bigint();
        this.push(message.bytes);
        return;
      case 'written':
        this.#confirm();
        return;
      case 'ended':
        this.#hasEnded = true;
        this.push(null);
        return;
      case 'closed':
        this.#isClosedThere = true;
        this.#confirm();
        // What arrived before a proper end is still to be read.
        if (message.error !== undefined) this.destroy(this.#errorOf(message.error));
        else if (!this.#hasEnded) this.destroy(new errors.SocketError('closed'));
    }
  }

  override _read(): void {
    if (this.#untakenBytes < UNTAKEN_BYTES_MAX / 2) return;
    this.#tell({ kind: 'taken', id: this.#id, byteCount: this.#untakenBytes });
    this.#untakenBytes = 0;
  }

  override _write(bytes: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    if (this.#isBetweenRequests && this.readableLength > 0) {
      done(new errors.SocketError('bytes that nobody asked for'));
      return;
    }
    // A copy of its own, which the thread then gets: whoever wrote it may write it again to another connection.
    const write = { kind: 'write', id: this.#id, bytes: new Uint8Array(bytes) } as const;
    if (this.#isBetweenRequests) {
      // It may have waited since then, and another node may lead by now. The thread does not send it if that was long.
      const at = this.#answeredEarlyAt ?? process.hrtime.bigint();
      this.#answeredEarlyAt = undefined;
      const begins = { at, receivedBytes: this.#receivedBytes };
      this.#tell({ ...write, begins });
      this.#requestsWritten += 1;
    } else {
      this.#tell(write);
    }
    this.#isBetweenRequests = false;
    if (bytes.length < LONG_WRITE_BYTES) done();
    else {
      this.#written = done;
      this.#unconfirmedBytes = bytes.length;
    }
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#isClosedThere) this.#tell({ kind: 'close', id: this.#id });
    done(error);
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  /** Behind a long write: what arrives now cannot be its answer. */
  #isRequestQueued(): boolean {
    return this.#answeredEarlyAt !== undefined && this.writableLength > this.#unconfirmedBytes;
  }

  /** undici takes an answer without a length for whole if the connection ends with the code ECONNRESET. */
  #errorOf({ message, code }: ErrorText): Error {
    if (this.#attempt.isOver) return new errors.SocketError(message);
    return Object.assign(new Error(message), code === undefined ? {} : { code });
  }

  #confirm(): void {
    if (!this.#isRequestQueued()) this.#answeredEarlyAt = undefined;
    const written = this.#written;
    this.#written = undefined;
    this.#unconfirmedBytes = 0;
    written?.();
  }
}

function asError(cause: unknown): Error {
  return cause instanceof Error ? cause : new Error(String(cause));
}
