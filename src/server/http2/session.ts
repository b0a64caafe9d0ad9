// One HTTP/2 connection (RFC 9113), with what gRPC needs of it: no push and no priorities.
// client-session.ts and server-session.ts add the opening of streams.
//
// Invariants (HT2 and HT3 follow from architecture.md P8: everything is bounded)
//   HT1. When the connection ends, every stream is closed, and then `closed` is called once.
//   HT2. A peer that does not read is not read from, so responses cannot pile up.
//   HT3. The session yields to the event loop after a bounded number of frames, whatever a peer
//        sends.

import type { Duplex } from 'node:stream';
import type { Cancel, Clock } from '../../base/ports.ts';
import { SlotMap } from '../../base/slot-map.ts';
import { type Field, type Headers, headersOf, type Section } from './fields.ts';
import { FrameReader, unexpected } from './frame-reader.ts';
import { FrameWriter } from './frame-writer.ts';
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ERROR,
  errorName,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  SETTING,
  WINDOW_BYTES_MAX,
} from './frames.ts';
import { type HeaderLimits, HpackDecoder } from './hpack-decoder.ts';
import { HpackEncoder } from './hpack-encoder.ts';
import { SendFlow } from './send-flow.ts';
import type { Http2Stream, StreamHost } from './stream.ts';

export interface SessionDeps extends HeaderLimits {
  readonly clock: Clock;
  /** The headers that HPACK may index: their values recur, and are not secret. */
  readonly repeatedHeaders: ReadonlySet<string>;
  /** `why` is the network error, or the error from the peer's GOAWAY. */
  readonly closed: (why: string) => void;
}

/**
 * The connection's flow-control window. It is replenished as soon as data arrives, because the
 * stream windows already bound the memory.
 */
const RECEIVE_WINDOW_BYTES = 1024 * 1024;
/**
 * Reading pauses while more output than this is unsent (HT2). It is well above what DATA frames
 * alone can cause, or two peers could deadlock.
 */
const BACKLOG_BYTES_MAX = 256 * 1024;
const FRAMES_PER_ITERATION_MAX = 1_000;
/**
 * This many bytes of a header block count as one frame towards `FRAMES_PER_ITERATION_MAX`, because
 * decoding time grows with the length.
 */
const BLOCK_BYTES_PER_FRAME = 64;
/** The limit of pings and settings in one read. Each must be acknowledged. */
const ACKS_PER_READ_MAX = 1_000;
/** An oversized header block shorter than this resets only its stream, not the connection. */
const BLOCK_BYTES_MIN = 64 * 1024;
const FRAME_BYTES_SETTING_MAX = 2 ** 24 - 1;
/** The time for the peer to read the last frames. Closing with unread input would cause a reset. */
const LINGER_MS = 1_000;

export abstract class Http2Session {
  /** No stream is open, and none will be. */
  isClosed = false;
  protected readonly host: StreamHost;
  protected readonly streams = new SlotMap<number, Http2Stream>();
  /** The highest stream id that the client has used. */
  protected lastStreamId = 0;
  readonly #socket: Duplex;
  readonly #deps: SessionDeps;
  readonly #reader: FrameReader;
  readonly #encoder: HpackEncoder;
  readonly #decoder: HpackDecoder;
  #receivedBytes = 0;
  #ackCount = 0;
  #isPaused = false;
  #isYielding = false;
  #isReading = true;
  /**
   * The error from a GOAWAY, which explains the end of the connection better than the socket does.
   */
  #peerError: string | undefined;
  #cancelLinger: Cancel | undefined;

  constructor(socket: Duplex, isServer: boolean, deps: SessionDeps) {
    this.#socket = socket;
    this.#deps = deps;
    this.#encoder = new HpackEncoder(deps.repeatedHeaders);
    this.#decoder = new HpackDecoder(deps);
    const writer = new FrameWriter(socket, this.#encoder, () => this.#sendAndRead());
    this.host = {
      isServer,
      writer,
      flow: new SendFlow(writer),
      closed: (stream) => {
        this.streams.delete(stream.id);
        this.streamClosed(stream);
      },
    };
    this.#reader = new FrameReader(
      {
        data: (id, bytes, frameBytes, isEnd) => this.#data(id, bytes, frameBytes, isEnd),
        headers: (id, block, isEnd) => this.#headers(id, block, isEnd),
        reset: (id, code) => this.#reset(id, code),
        settings: (settings) => this.#settings(settings),
        ping: (payload, isAck) =>
          isAck ? this.pingAcknowledged?.() : this.#ack(FRAME.ping, payload),
        goaway: (lastId, code) => this.#goaway(lastId, code),
        windowUpdate: (id, bytes) => this.#windowUpdate(id, bytes),
      },
      isServer,
      Math.max(BLOCK_BYTES_MIN, 2 * deps.headerBytesMax),
    );
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('error', ({ message }: Error) => this.destroy(message));
    socket.on('end', () => this.destroy('other side closed'));
    socket.on('close', () => {
      this.#cancelLinger?.();
      this.#closeStreams('closed');
    });
    socket.resume();
  }

  get streamCount(): number {
    return this.streams.size;
  }

  /** Reads no more until `resume`. */
  pause(): void {
    this.#isPaused = true;
    this.#pauseOrResume();
  }

  resume(): void {
    this.#isPaused = false;
    this.#pauseOrResume();
  }

  /** Closes the connection at once. What has not been written is dropped. */
  destroy(why = 'closed'): void {
    this.#socket.destroy();
    this.#closeStreams(why);
  }

  /** Writes the first frames. */
  protected sendSettings(settings: readonly (readonly [id: number, value: number])[]): void {
    const { writer } = this.host;
    writer.settings([...settings, [SETTING.maxHeaderListSize, this.#deps.headerBytesMax]]);
    writer.numbers(FRAME.windowUpdate, 0, RECEIVE_WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
  }

  /** Closes the connection after the frames that were written. */
  protected finish(why: string): void {
    if (this.isClosed) return;
    this.host.writer.flush();
    this.#socket.end();
    this.#cancelLinger = this.#deps.clock.after(LINGER_MS, () => this.#socket.destroy());
    this.#closeStreams(why);
    this.#pauseOrResume();
  }

  /** Validates the header fields. If they are invalid, resets the stream and returns undefined. */
  protected checked(
    stream: Http2Stream,
    fields: readonly Field[] | undefined,
    section: Section,
  ): Headers | undefined {
    const headers = fields && headersOf(fields, section);
    if (fields === undefined) this.fail(stream, ERROR.ENHANCE_YOUR_CALM, 'too many headers');
    else if (headers === undefined) this.fail(stream, ERROR.PROTOCOL_ERROR, 'malformed headers');
    return headers;
  }

  /** The peer has broken the protocol on this stream (RFC 9113 §5.4.2). */
  protected fail(stream: Http2Stream, code: number, what: string): void {
    stream.reset(code, `Protocol error: ${what}`);
    this.streamWasted?.();
  }

  /** The peer's first headers on a stream. `fields` is undefined if they exceed the size limits. */
  protected abstract headArrived(
    id: number,
    fields: readonly Field[] | undefined,
    isEnd: boolean,
  ): void;
  protected abstract streamClosed(stream: Http2Stream): void;
  /** Whatever the code, the peer has not processed streams above `lastId` (RFC 9113 §6.8). */
  protected abstract goawayReceived(lastId: number, code: number): void;
  protected abstract sendGoaway(code: number): void;
  protected settingsChanged?(settings: ReadonlyMap<number, number>): void;
  protected pingAcknowledged?(): void;
  /** The peer has reset a stream. @throws ConnectionError */
  protected streamCancelled?(stream: Http2Stream): void;
  /** The peer has made this side reset a stream. @throws ConnectionError */
  protected streamWasted?(): void;
  /** All frames of one read have been handled. */
  protected readEnded?(): void;

  #read(chunk: Buffer): void {
    if (this.isClosed) return;
    this.#ackCount = 0;
    try {
      this.#reader.read(chunk);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.sendGoaway(error.code);
      this.finish(error.message);
    }
    this.readEnded?.();
    if (this.#reader.frameCount >= FRAMES_PER_ITERATION_MAX) this.#yield();
    this.#sendAndRead();
  }

  #yield(): void {
    this.#reader.frameCount = 0;
    this.#isYielding = true;
    this.#deps.clock.defer(() => {
      this.#isYielding = false;
      this.#pauseOrResume();
    });
  }

  #sendAndRead(): void {
    this.host.flow.send();
    this.#pauseOrResume();
  }

  #pauseOrResume(): void {
    const isBackedUp = this.host.writer.backlogBytes > BACKLOG_BYTES_MAX;
    const shouldRead = !(this.#isPaused || this.#isYielding || isBackedUp);
    if (shouldRead === this.#isReading) return;
    this.#isReading = shouldRead;
    if (shouldRead) this.#socket.resume();
    else this.#socket.pause();
  }

  #closeStreams(cause: string): void {
    if (this.isClosed) return;
    const why = this.#peerError ?? cause;
    this.isClosed = true;
    this.#reader.stop();
    for (const stream of [...this.streams.values()]) stream.close(why);
    this.#deps.closed(why);
  }

  /** Returns undefined for a closed stream. Frames that were still in flight for it are ignored. */
  #streamOf(id: number): Http2Stream | undefined {
    if (id % 2 === 0 || id > this.lastStreamId) throw unexpected('a frame on an idle stream');
    return this.streams.get(id);
  }

  #data(id: number, bytes: Buffer, frameBytes: number, isEnd: boolean): void {
    const stream = this.#streamOf(id);
    this.#receivedBytes += frameBytes;
    if (2 * this.#receivedBytes >= RECEIVE_WINDOW_BYTES) {
      this.host.writer.numbers(FRAME.windowUpdate, 0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    if (stream === undefined) return;
    if (stream.hasReceivedEnd) this.fail(stream, ERROR.STREAM_CLOSED, 'data behind the end');
    else if (!stream.hasHead) this.fail(stream, ERROR.PROTOCOL_ERROR, 'data before the headers');
    else if (!stream.fitsLength(bytes.length, isEnd)) {
      this.fail(stream, ERROR.PROTOCOL_ERROR, 'a wrong content-length');
    } else if (!stream.receiveData(bytes, frameBytes)) {
      this.fail(stream, ERROR.FLOW_CONTROL_ERROR, 'data beyond the window');
    } else if (isEnd) stream.receiveEnd(undefined);
  }

  #headers(id: number, block: Buffer, isEnd: boolean): void {
    this.#reader.frameCount += Math.floor(block.length / BLOCK_BYTES_PER_FRAME);
    const fields = this.#decoder.decode(block);
    if (this.host.isServer && id % 2 === 1 && id > this.lastStreamId) {
      this.headArrived(id, fields, isEnd);
      return;
    }
    const stream = this.#streamOf(id);
    if (stream === undefined) return;
    if (!stream.hasHead) this.headArrived(id, fields, isEnd);
    else if (stream.hasReceivedEnd)
      this.fail(stream, ERROR.STREAM_CLOSED, 'headers behind the end');
    else if (!isEnd) this.fail(stream, ERROR.PROTOCOL_ERROR, 'trailers before the end');
    else if (!stream.fitsLength(0, true)) {
      this.fail(stream, ERROR.PROTOCOL_ERROR, 'a wrong content-length');
    } else {
      const trailers = this.checked(stream, fields, 'trailers');
      if (trailers !== undefined) stream.receiveEnd(trailers);
    }
  }

  #reset(id: number, code: number): void {
    const stream = this.#streamOf(id);
    if (stream === undefined) return;
    stream.isRefused = code === ERROR.REFUSED_STREAM && !stream.hasHead;
    stream.close(code === ERROR.NO_ERROR ? undefined : `Stream closed with ${errorName(code)}`);
    this.streamCancelled?.(stream);
  }

  #settings(settings: ReadonlyMap<number, number>): void {
    const { flow } = this.host;
    const windowBytes = settings.get(SETTING.initialWindowSize) ?? flow.initialWindowBytes;
    const frameBytes = settings.get(SETTING.maxFrameSize) ?? FRAME_BYTES_MAX;
    if (windowBytes > WINDOW_BYTES_MAX) throw windowTooLarge();
    if (frameBytes < FRAME_BYTES_MAX || frameBytes > FRAME_BYTES_SETTING_MAX) {
      throw unexpected('an invalid frame size');
    }
    if ((settings.get(SETTING.enablePush) ?? 0) > 1) throw unexpected('an invalid setting of push');
    flow.initialWindowBytes = windowBytes;
    this.#encoder.limitTable(settings.get(SETTING.headerTableSize) ?? Infinity);
    this.#ack(FRAME.settings, undefined);
    this.settingsChanged?.(settings);
  }

  #ack(type: number, payload: Buffer | undefined): void {
    this.#ackCount += 1;
    if (this.#ackCount > ACKS_PER_READ_MAX) {
      throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, 'too many pings or settings');
    }
    this.host.writer.frame(type, FLAG.ack, 0, payload);
  }

  #goaway(lastId: number, code: number): void {
    if (code !== ERROR.NO_ERROR) this.#peerError ??= `Session closed with ${errorName(code)}`;
    this.goawayReceived(lastId, code);
  }

  #windowUpdate(id: number, bytes: number): void {
    if (id === 0) {
      if (bytes === 0) throw unexpected('an empty window update');
      this.host.flow.windowBytes += bytes;
      if (this.host.flow.windowBytes > WINDOW_BYTES_MAX) throw windowTooLarge();
      return;
    }
    const stream = this.#streamOf(id);
    if (stream === undefined) return;
    if (bytes === 0) this.fail(stream, ERROR.PROTOCOL_ERROR, 'an empty window update');
    else if (!stream.credit(bytes)) {
      this.fail(stream, ERROR.FLOW_CONTROL_ERROR, 'a window that is too large');
    }
  }
}

function windowTooLarge(): ConnectionError {
  return new ConnectionError(ERROR.FLOW_CONTROL_ERROR, 'a window that is too large');
}
