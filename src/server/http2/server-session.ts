// The server's side of an HTTP/2 connection. Invariant: a stream that is refused, or is above the
// id of a GOAWAY, is never passed to `opened`. So its client may send it again.

import type { Duplex } from 'node:stream';
import type { Cancel } from '../../base/ports.ts';
import type { Field, Headers } from './fields.ts';
import { ConnectionError, ERROR, FRAME, SETTING, SHUTDOWN_NOTICE } from './frames.ts';
import { ResetBudget } from './reset-budget.ts';
import { Http2Session, type SessionDeps } from './session.ts';
import { Http2Stream } from './stream.ts';

export interface ServerSessionDeps extends SessionDeps {
  readonly streamsMax: number;
  /**
   * Called once a whole chunk from the socket is parsed, so most requests are complete. The stream
   * may be closed by then.
   */
  readonly opened: (stream: Http2Stream, headers: Headers) => void;
  /** Instead of `opened`, for headers beyond the limits. Without it, the stream is reset. */
  readonly oversized?: (stream: Http2Stream) => void;
  readonly streamClosed: (stream: Http2Stream) => void;
}

/**
 * Limits on wasted streams: those that end before `opened`. They cost a client nothing, and evade
 * `streamsMax` (the rapid reset attack). Behind a proxy, other clients share the connection, so the
 * first limit closes it gracefully.
 */
const WASTED_GRACEFUL_MAX = 1_000;
const WASTED_MAX = 10_000;
const WASTED_WAIT_MS_MAX = 1_000;
const CONTENT_LENGTH = /^\d{1,15}$/;

export class ServerSession extends Http2Session {
  readonly #deps: ServerSessionDeps;
  #opened: { readonly stream: Http2Stream; readonly headers: Headers }[] = [];
  /** The last stream id in our GOAWAY. A later GOAWAY must not name a higher one. */
  #lastServedId: number | undefined;
  /** The highest stream id that was passed to `opened`. */
  #lastReportedId = 0;
  #streamsMax: number;
  readonly #wasted: ResetBudget;
  /** The timers of `closeGracefully`. */
  readonly #timers: Cancel[] = [];
  /** The callbacks of unacknowledged pings, in order. */
  readonly #pings: (() => void)[] = [];

  constructor(socket: Duplex, deps: ServerSessionDeps) {
    super(socket, true, deps);
    this.#deps = deps;
    this.#streamsMax = deps.streamsMax;
    this.#wasted = new ResetBudget(deps.clock);
    socket.once('close', () => {
      for (const cancel of this.#timers) cancel();
    });
    this.sendSettings([[SETTING.maxConcurrentStreams, deps.streamsMax]]);
  }

  /** Sends GOAWAY, and closes the connection when the open streams have ended. */
  close(): void {
    if (this.isClosed || this.#lastServedId !== undefined) return;
    this.sendGoaway(ERROR.NO_ERROR);
    this.#finishIfDone();
  }

  /**
   * Asks for no new streams, and closes a round trip later, so it refuses none (RFC 9113 §6.8). It
   * waits at most `waitMsMax` for that.
   */
  closeGracefully(waitMsMax: number): void {
    if (this.isClosed || this.#lastServedId !== undefined) return;
    if (this.#timers.push(this.#deps.clock.after(waitMsMax, () => this.close())) > 1) return;
    this.host.writer.raw(SHUTDOWN_NOTICE);
    this.ping(() => this.close());
  }

  /** Only raises the limit: a lower one would refuse streams that are already in flight. */
  allowStreams(count: number): void {
    if (this.isClosed || count <= this.#streamsMax) return;
    this.#streamsMax = count;
    this.host.writer.settings([[SETTING.maxConcurrentStreams, count]]);
  }

  ping(acknowledged: () => void): void {
    this.#pings.push(acknowledged);
    this.host.writer.numbers(FRAME.ping, 0, 0, 0);
  }

  protected headArrived(id: number, fields: readonly Field[] | undefined, isEnd: boolean): void {
    this.lastStreamId = id;
    if (this.#lastServedId !== undefined || this.streamCount >= this.#streamsMax) {
      this.host.writer.numbers(FRAME.reset, id, ERROR.REFUSED_STREAM);
      this.streamWasted();
      return;
    }
    const stream = new Http2Stream(id, this.host);
    const { oversized } = this.#deps;
    if (fields === undefined && oversized !== undefined) {
      this.streams.set(id, stream);
      if (isEnd) stream.receiveEnd(undefined);
      oversized(stream);
      this.streamWasted();
      return;
    }
    const headers = this.checked(stream, fields, 'request');
    if (headers === undefined) return;
    const length = headers['content-length'];
    if (length !== undefined)
      stream.remainingBytes = CONTENT_LENGTH.test(length) ? Number(length) : -1;
    if (!stream.fitsLength(0, isEnd)) {
      this.fail(stream, ERROR.PROTOCOL_ERROR, 'a wrong content-length');
      return;
    }
    this.streams.set(id, stream);
    this.#opened.push({ stream, headers });
    stream.receiveHead(headers);
    if (isEnd) stream.receiveEnd(undefined);
  }

  protected override readEnded(): void {
    const opened = this.#opened;
    if (opened.length === 0) return;
    this.#opened = [];
    this.#lastReportedId = this.lastStreamId;
    for (const { stream, headers } of opened) this.#deps.opened(stream, headers);
  }

  protected streamClosed(stream: Http2Stream): void {
    this.#deps.streamClosed(stream);
    this.#finishIfDone();
  }

  protected goawayReceived(_lastId: number, code: number): void {
    if (code === ERROR.NO_ERROR) this.close();
    else this.destroy();
  }

  protected sendGoaway(code: number): void {
    this.#lastServedId ??= this.lastStreamId;
    this.host.writer.numbers(FRAME.goaway, 0, this.#lastServedId, code);
  }

  protected override pingAcknowledged(): void {
    this.#pings.shift()?.();
  }

  /**
   * A stream that was passed to `opened` does not count as wasted, because the limits on calls
   * apply to it.
   */
  protected override streamCancelled(stream: Http2Stream): void {
    if (stream.id > this.#lastReportedId) this.streamWasted();
  }

  protected override streamWasted(): void {
    const count = this.#wasted.spend();
    if (count > WASTED_MAX) {
      throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, 'too many streams that were reset');
    }
    if (count > WASTED_GRACEFUL_MAX && this.#timers.length === 0) {
      this.closeGracefully(WASTED_WAIT_MS_MAX);
    }
  }

  #finishIfDone(): void {
    if (this.#lastServedId !== undefined && this.streamCount === 0) this.finish('closed');
  }
}
