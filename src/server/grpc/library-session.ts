// A connection that grpc-js serves on node:http2, with `api.stack: libraries`.

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Cancel, Clock } from '../../base/ports.ts';
import {
  ERROR,
  type Headers,
  hasErrorGoaway,
  ResetBudget,
  SHUTDOWN_NOTICE,
  sizeOf,
} from '../http2/index.ts';
import type { CallSession, CallSessionDeps, CallStream } from './transport.ts';

/**
 * nghttp2 fails a connection at its 1,000th stream reset in a burst, unless it has sent GOAWAY. So
 * after this many, the client is asked to reconnect, while resetting all its open streams would
 * still stay below 1,000. That margin does not cover the extra streams allowed for long-polling
 * calls (docs/capacity.md, "Waiting clients").
 */
const RESETS_MAX = 400;
const RESETS_WAIT_MS_MAX = 1_000;
/** The time for the client to read the last frames. */
const LINGER_MS = 1_000;

/** A connection that grpc-js serves on node:http2. */
export class LibrarySession implements CallSession {
  readonly #deps: CallSessionDeps;
  readonly #relay: Relay;
  readonly #session: ServerHttp2Session;
  readonly #resets: ResetBudget;
  readonly #timers: Cancel[] = [];

  /** `inject` hands the connection to the library. */
  constructor(
    socket: Socket,
    deps: CallSessionDeps,
    inject: (connection: Duplex) => ServerHttp2Session,
  ) {
    this.#deps = deps;
    this.#resets = new ResetBudget(deps.clock);
    this.#relay = new Relay(socket, deps.clock);
    const session = inject(this.#relay);
    this.#session = session;
    session.on('stream', (stream, headers, _flags, fields?: readonly string[]) =>
      this.#opened(stream, headers, fields ?? []),
    );
    socket.once('close', () => {
      session.destroy();
      for (const cancel of this.#timers) cancel();
      deps.closed();
    });
  }

  get isClosed(): boolean {
    return this.#relay.destroyed;
  }

  pause(): void {
    this.#relay.setPaused(true);
  }

  resume(): void {
    this.#relay.setPaused(false);
  }

  allowStreams(count: number): void {
    const session = this.#session;
    if (!session.closed && !session.destroyed) session.settings({ maxConcurrentStreams: count });
  }

  ping(acknowledged: () => void): void {
    if (this.#session.destroyed) return;
    // Node sends no ping after the final GOAWAY. Report an acknowledgement anyway, so that the
    // calls that still run are not ended.
    if (this.#session.closed) this.#deps.clock.defer(() => this.isClosed || acknowledged());
    else this.#session.ping((error) => error === null && acknowledged());
  }

  closeGracefully(waitMsMax: number): void {
    const session = this.#session;
    if (session.closed || session.destroyed) return;
    const close = (): void => session.close();
    if (this.#timers.push(this.#deps.clock.after(waitMsMax, close)) > 1) return;
    // Writes the first GOAWAY of a graceful shutdown directly. Node has no API for it: after
    // `goaway()`, nghttp2 ignores all new streams.
    this.#relay.insert(SHUTDOWN_NOTICE);
    this.ping(close);
  }

  destroy(): void {
    this.#relay.destroy();
  }

  #opened(raw: ServerHttp2Stream, headers: IncomingHttpHeaders, fields: readonly string[]): void {
    const { opened, oversized, streamClosed } = this.#deps;
    const stream = new NodeStream(raw);
    raw.once('close', () => {
      streamClosed(stream);
      // Newer versions of nghttp2 also limit the content that arrives after its call was refused.
      const isReset = raw.aborted || raw.rstCode !== ERROR.NO_ERROR || !stream.hasReceivedEnd;
      if (isReset && this.#resets.spend() > RESETS_MAX && this.#timers.length === 0) {
        this.closeGracefully(RESETS_WAIT_MS_MAX);
      }
    });
    // The cast is safe: only `set-cookie` is an array, and nothing reads it.
    if (this.#fits(fields)) opened(stream, headers as Headers);
    else oversized(stream);
  }

  /**
   * Whether the headers are within the count and size limits. `fields` alternates names and values.
   */
  #fits(fields: readonly string[]): boolean {
    let bytes = 0;
    for (let at = 0; at < fields.length; at += 2) {
      bytes += sizeOf(fields[at] ?? '', fields[at + 1] ?? '');
    }
    return fields.length / 2 <= this.#deps.headersMax && bytes <= this.#deps.headerBytesMax;
  }
}

/** Adapts a stream of node:http2 to `CallStream`. */
export class NodeStream implements CallStream {
  readonly raw: ServerHttp2Stream;
  hasReceivedEnd: boolean;

  constructor(raw: ServerHttp2Stream) {
    this.raw = raw;
    this.hasReceivedEnd = raw.endAfterHeaders;
    // Node also emits 'end' for a stream that was reset, whose request is incomplete.
    raw.once('end', () => {
      this.hasReceivedEnd ||= !this.isClosed;
    });
    // A stream that is reset with NO_ERROR would stay until its unread data has been read.
    raw.once('aborted', () => setImmediate(() => raw.destroy()));
    // Ignored, because the call sees an error as the stream's close.
    raw.on('error', () => undefined);
  }

  get isClosed(): boolean {
    return this.raw.closed || this.raw.destroyed;
  }

  get hasData(): boolean {
    return this.raw.writableLength > 0;
  }

  end(_bytes: undefined, trailers: Headers): void {
    if (!this.isClosed && !this.raw.headersSent) this.raw.respond(trailers, { endStream: true });
  }

  reset(code: number): void {
    if (!this.isClosed) this.raw.close(code);
  }
}

/**
 * Passes bytes between a socket and node:http2. Given the socket itself, Node would bypass its
 * stream API, so the listener could neither pause a client nor detect one that does not read.
 */
class Relay extends Duplex {
  readonly #socket: Socket;
  readonly #clock: Clock;
  #isPaused = false;
  #isFull = false;
  #cancelLinger: Cancel | undefined;

  constructor(socket: Socket, clock: Clock) {
    super();
    this.#socket = socket;
    this.#clock = clock;
    socket.on('data', (bytes: Buffer) => {
      this.#isFull = !this.push(bytes);
      this.#pauseOrResume();
    });
    socket.on('end', () => this.destroy()).on('close', () => this.destroy());
    // Ignored, because the session sees an error as the close that follows.
    this.on('error', () => undefined);
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#pauseOrResume();
  }

  /**
   * Appends a frame. That is safe, because Node writes only whole frames, and its settings first.
   */
  insert(frame: Buffer): void {
    if (this.writable && this.#socket.bytesWritten > 0) this.write(frame);
  }

  override _read(): void {
    this.#isFull = false;
    this.#pauseOrResume();
  }

  override _writev(pieces: { readonly chunk: Buffer }[], written: () => void): void {
    const frames = Buffer.concat(pieces.map(({ chunk }) => chunk));
    this.#socket.write(frames, () => written());
    // When nghttp2 fails a connection, Node may leave it open and its calls unanswered, so end it.
    if (hasErrorGoaway(frames)) this.end();
  }

  override _final(done: () => void): void {
    this.#socket.end();
    this.#cancelLinger = this.#clock.after(LINGER_MS, () => this.destroy());
    done();
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.#cancelLinger?.();
    this.#socket.destroy();
    done();
  }

  #pauseOrResume(): void {
    if (this.#isPaused || this.#isFull) this.#socket.pause();
    else this.#socket.resume();
  }
}
