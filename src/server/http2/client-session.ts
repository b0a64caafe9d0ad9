// The client's side of an HTTP/2 connection. Invariant: a stream is `isRefused` only if the server
// guarantees that it did not process it.

import type { Duplex } from 'node:stream';
import { type Field, type Headers, sizeOf } from './fields.ts';
import { ERROR, FRAME, LOW_31_BITS, PREFACE, SETTING } from './frames.ts';
import { Http2Session, type SessionDeps } from './session.ts';
import { Http2Stream, type StreamReader } from './stream.ts';

export interface ClientSessionDeps extends SessionDeps {
  /** The server has sent settings. `streamsMax` may have changed, also to 0. */
  readonly settingsReceived: () => void;
  /** The session takes no more requests. Called before the refused streams are closed. */
  readonly ending: () => void;
  readonly streamClosed: () => void;
}

/** A longer header block could make the server end the connection, with all its other requests. */
const SENT_HEADER_BYTES_MAX = 64 * 1024;

export class ClientSession extends Http2Session {
  /** 0 until the server's SETTINGS arrive. */
  streamsMax = 0;
  readonly #deps: ClientSessionDeps;
  #hasSettings = false;
  #isEnding = false;

  constructor(socket: Duplex, deps: ClientSessionDeps) {
    super(socket, false, deps);
    this.#deps = deps;
    this.host.writer.raw(PREFACE);
    this.sendSettings([[SETTING.enablePush, 0]]);
  }

  /** The session takes no more requests. */
  get hasEnded(): boolean {
    return this.#isEnding || this.isClosed;
  }

  /**
   * Writes the fields of all `headerSets`. The session must not have ended.
   * @throws if they are too long; nothing is written then.
   */
  request(headerSets: readonly Headers[], reader: StreamReader): Http2Stream {
    let bytes = 0;
    for (const headers of headerSets) {
      for (const name in headers) bytes += sizeOf(name, headers[name] ?? '');
    }
    if (bytes > SENT_HEADER_BYTES_MAX) throw new Error(`its headers have ${bytes} bytes`);
    this.lastStreamId += this.lastStreamId === 0 ? 1 : 2;
    const stream = new Http2Stream(this.lastStreamId, this.host);
    this.streams.set(stream.id, stream);
    this.host.writer.headers(stream.id, headerSets, false);
    stream.read(reader);
    if (stream.id === LOW_31_BITS) this.#end();
    return stream;
  }

  /** Closes the connection, and aborts the open streams. */
  close(): void {
    if (this.isClosed) return;
    this.sendGoaway(ERROR.NO_ERROR);
    this.finish('closed');
  }

  protected headArrived(id: number, fields: readonly Field[] | undefined, isEnd: boolean): void {
    const stream = this.streams.get(id);
    const headers = stream && this.checked(stream, fields, 'response');
    if (stream === undefined || headers === undefined) return;
    if (headers[':status']?.startsWith('1') === true) {
      if (isEnd) this.fail(stream, ERROR.PROTOCOL_ERROR, 'an interim response at the end');
      return;
    }
    stream.receiveHead(headers);
    if (isEnd) stream.receiveEnd(headers);
  }

  protected streamClosed(): void {
    this.#deps.streamClosed();
  }

  /**
   * Streams up to `lastId` may still complete, also after an error. Our own GOAWAY waits for
   * `close`, because Rust's h2 before 0.4.14 drops all its streams when it gets one.
   */
  protected goawayReceived(lastId: number): void {
    this.#end();
    for (const stream of [...this.streams.values()]) {
      if (stream.id <= lastId) continue;
      stream.isRefused = !stream.hasHead;
      stream.close('the service has sent GOAWAY');
    }
  }

  protected sendGoaway(code: number): void {
    this.host.writer.numbers(FRAME.goaway, 0, 0, code);
  }

  protected override settingsChanged(settings: ReadonlyMap<number, number>): void {
    const before = this.#hasSettings ? this.streamsMax : Infinity;
    this.#hasSettings = true;
    this.streamsMax = settings.get(SETTING.maxConcurrentStreams) ?? before;
    this.#deps.settingsReceived();
  }

  #end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#deps.ending();
  }
}
