// The server's side of an HTTP/2 connection.
// Invariant: a stream that is refused, or is above the id of a GOAWAY, is never told of. So its
// client may send it again.

import type { Duplex } from 'node:stream';
import type { Field, Headers } from './fields.ts';
import { ConnectionError, ERROR, FRAME, LOW_31_BITS, SETTING } from './frames.ts';
import { Http2Session, type SessionParts } from './session.ts';
import { Http2Stream } from './stream.ts';

export interface ServerSessionParts extends SessionParts {
  readonly streamsMax: number;
  /** Told after the read that brought it, so most requests are complete. It may be closed by then. */
  readonly opened: (stream: Http2Stream, headers: Headers) => void;
  readonly streamClosed: (stream: Http2Stream) => void;
}

/** Streams that a client resets or spoils cost it nothing, and evade `streamsMax` (rapid reset). */
const WASTED_BURST_MAX = 1_000;
const WASTED_PER_MS = 33 / 1_000;

export class ServerSession extends Http2Session {
  readonly #parts: ServerSessionParts;
  #opened: { readonly stream: Http2Stream; readonly headers: Headers }[] = [];
  /** What a GOAWAY has named as the last stream. A later one must not name more. */
  #lastServedId: number | undefined;
  #wastedCount = 0;
  #wastedAtMs = 0;
  /** What waits for the answers to pings, in their order. */
  readonly #pings: (() => void)[] = [];

  constructor(socket: Duplex, parts: ServerSessionParts) {
    super(socket, true, parts);
    this.#parts = parts;
    this.greet([[SETTING.maxConcurrentStreams, parts.streamsMax]]);
  }

  /** Sends GOAWAY, and closes the connection when the open streams have ended. */
  close(): void {
    if (this.isClosed || this.#lastServedId !== undefined) return;
    this.sayGoodbye(ERROR.NO_ERROR);
    this.#finishIfDone();
  }

  /** Asks for no new streams, and closes a round trip later: so it refuses none (RFC 9113 §6.8). */
  closeGently(): void {
    if (this.isClosed || this.#lastServedId !== undefined) return;
    this.host.writer.numbers(FRAME.goaway, 0, LOW_31_BITS, ERROR.NO_ERROR);
    this.ping(() => this.close());
  }

  ping(answered: () => void): void {
    this.#pings.push(answered);
    this.host.writer.numbers(FRAME.ping, 0, 0, 0);
  }

  protected headArrived(id: number, fields: readonly Field[] | undefined, isEnd: boolean): void {
    this.lastStreamId = id;
    if (this.#lastServedId !== undefined || this.streamCount >= this.#parts.streamsMax) {
      this.host.writer.numbers(FRAME.reset, id, ERROR.REFUSED_STREAM);
      this.streamWasted();
      return;
    }
    const stream = new Http2Stream(id, this.host);
    const headers = this.checked(stream, fields, 'request');
    if (headers === undefined) return;
    this.streams.set(id, stream);
    this.#opened.push({ stream, headers });
    stream.receiveHead(headers);
    if (isEnd) stream.receiveEnd(undefined);
  }

  protected override readEnded(): void {
    const opened = this.#opened;
    if (opened.length === 0) return;
    this.#opened = [];
    for (const { stream, headers } of opened) this.#parts.opened(stream, headers);
  }

  protected streamClosed(stream: Http2Stream): void {
    this.#parts.streamClosed(stream);
    this.#finishIfDone();
  }

  protected goodbyeHeard(): void {
    this.close();
  }

  protected sayGoodbye(code: number): void {
    this.#lastServedId ??= this.lastStreamId;
    this.host.writer.numbers(FRAME.goaway, 0, this.#lastServedId, code);
  }

  protected override pingAnswered(): void {
    this.#pings.shift()?.();
  }

  protected override streamWasted(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const forgivenCount = (nowMs - this.#wastedAtMs) * WASTED_PER_MS;
    this.#wastedCount = Math.max(0, this.#wastedCount - forgivenCount) + 1;
    this.#wastedAtMs = nowMs;
    if (this.#wastedCount <= WASTED_BURST_MAX) return;
    throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, 'too many streams that were reset');
  }

  #finishIfDone(): void {
    if (this.#lastServedId !== undefined && this.streamCount === 0) this.finish('closed');
  }
}
