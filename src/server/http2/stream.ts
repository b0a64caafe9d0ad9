// One HTTP/2 stream (RFC 9113 §5.1), of a client or of a server. Invariants: a reader gets `closed`
// once, and nothing after it. While a stream is paused, it holds at most one window of data.

import { ByteBuffer } from './byte-buffer.ts';
import type { Headers } from './fields.ts';
import type { FrameWriter } from './frame-writer.ts';
import { DEFAULT_WINDOW_BYTES, ERROR, errorName, FLAG, FRAME, WINDOW_BYTES_MAX } from './frames.ts';
import type { Sender, SendFlow } from './send-flow.ts';

export interface StreamReader {
  /** The headers of a response. */
  head?(headers: Headers): void;
  /** The reader must copy `bytes` if it keeps them. */
  data(bytes: Buffer): void;
  /** The peer has sent everything. `last`: the headers that ended it, if any did. */
  end(last: Headers | undefined): void;
  /** All that was written has been sent. */
  drained?(): void;
  closed(): void;
}

export interface StreamHost {
  readonly isServer: boolean;
  readonly writer: FrameWriter;
  readonly flow: SendFlow;
  /** Called before the reader's `closed`. */
  closed(stream: Http2Stream): void;
}

export class Http2Stream implements Sender {
  readonly id: number;
  /** The first headers of the peer have arrived. */
  hasHead = false;
  /** The peer has ended its side of the stream (END_STREAM). */
  hasReceivedEnd = false;
  isClosed = false;
  /** The peer guarantees that it has not processed the request. */
  isRefused = false;
  /** Why the stream was closed early. */
  problem: string | undefined;
  /** The bytes still expected by the peer's `content-length`. Undefined: it is not checked. */
  remainingBytes: number | undefined;
  readonly #host: StreamHost;
  #reader: StreamReader | undefined;
  #isPaused = true;
  #unread: ByteBuffer | undefined;
  #last: Headers | undefined;
  #isEndReported = false;
  /** The bytes of the receive window that the peer has used. */
  #receivedBytes = 0;
  /** The send window, minus the initial one. */
  #creditBytes = 0;
  readonly #unsent: Uint8Array[] = [];
  #isEnding = false;
  #trailers: Headers | undefined;
  #hasSentEnd = false;

  constructor(id: number, host: StreamHost) {
    this.id = id;
    this.#host = host;
  }

  /** Until it has a reader, a stream is paused. */
  read(reader: StreamReader): void {
    this.#reader = reader;
    if (this.isClosed) reader.closed();
    else this.resume();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (this.isClosed) return;
    this.#isPaused = false;
    const unread = this.#unread;
    this.#unread = undefined;
    if (unread !== undefined) this.#reader?.data(unread.take());
    this.#afterRead();
  }

  /** Sends the headers of a response. */
  respond(headers: Headers): void {
    if (!this.isClosed && !this.#isEnding) this.#host.writer.headers(this.id, [headers], false);
  }

  /** `bytes` must stay unchanged until they are sent. */
  write(bytes: Uint8Array): void {
    if (!this.isClosed && !this.#isEnding) this.#queue(bytes);
  }

  /** Sends `bytes`, and ends with `trailers`. These may be the whole response (trailers-only). */
  end(bytes: Uint8Array | undefined, trailers?: Headers): void {
    if (this.isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.#trailers = trailers;
    if (bytes !== undefined && bytes.length > 0) this.#queue(bytes);
    else if (!this.hasData) this.drained();
  }

  reset(code: number, problem = `the stream was reset with ${errorName(code)}`): void {
    if (this.isClosed) return;
    this.#host.writer.numbers(FRAME.reset, this.id, code);
    this.close(problem);
  }

  // The members below are called by the HTTP/2 session and its flow control.

  get hasData(): boolean {
    return this.#unsent.length > 0;
  }

  get windowBytes(): number {
    return this.#host.flow.initialWindowBytes + this.#creditBytes;
  }

  sendFrame(bytesMax: number): number {
    const [first] = this.#unsent;
    if (first === undefined) return 0;
    const fits = first.length <= bytesMax;
    if (fits) this.#unsent.shift();
    else this.#unsent[0] = first.subarray(bytesMax);
    const part = fits ? first : first.subarray(0, bytesMax);
    this.#hasSentEnd = this.#isEnding && this.#trailers === undefined && !this.hasData;
    this.#host.writer.frame(FRAME.data, this.#hasSentEnd ? FLAG.endStream : 0, this.id, part);
    this.#creditBytes -= part.length;
    return part.length;
  }

  drained(): void {
    if (!this.#isEnding) {
      this.#reader?.drained?.();
      return;
    }
    const { writer, isServer } = this.#host;
    if (this.#trailers !== undefined) writer.headers(this.id, [this.#trailers], true);
    else if (!this.#hasSentEnd) writer.frame(FRAME.data, FLAG.endStream, this.id);
    this.#hasSentEnd = true;
    if (this.hasReceivedEnd) this.close(undefined);
    // The response is complete, so the server stops the rest of the request (RFC 9113 §8.1).
    else if (isServer) this.reset(ERROR.NO_ERROR);
  }

  /** Adds a WINDOW_UPDATE to the send window. False: the window exceeds HTTP/2's maximum. */
  credit(bytes: number): boolean {
    this.#creditBytes += bytes;
    return this.windowBytes <= WINDOW_BYTES_MAX;
  }

  receiveHead(headers: Headers): void {
    this.hasHead = true;
    this.#reader?.head?.(headers);
  }

  /** Counts received body bytes. False: they contradict the `content-length` (RFC 9113 §8.1.1). */
  fitsLength(bytes: number, isEnd: boolean): boolean {
    if (this.remainingBytes === undefined) return true;
    this.remainingBytes -= bytes;
    return isEnd ? this.remainingBytes === 0 : this.remainingBytes >= 0;
  }

  /** False: the data exceeds the window. */
  receiveData(bytes: Buffer, frameBytes: number): boolean {
    this.#receivedBytes += frameBytes;
    if (this.#receivedBytes > DEFAULT_WINDOW_BYTES) return false;
    if (bytes.length > 0) {
      if (this.#isPaused) {
        this.#unread ??= new ByteBuffer();
        this.#unread.append(bytes);
      } else this.#reader?.data(bytes);
    }
    this.#afterRead();
    return true;
  }

  receiveEnd(last: Headers | undefined): void {
    this.hasReceivedEnd = true;
    this.#last = last;
    this.#afterRead();
    if (this.#hasSentEnd) this.close(undefined);
  }

  /** Closes the stream locally, without sending a frame. */
  close(problem: string | undefined): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.problem = problem;
    this.#unread = undefined;
    if (this.hasData) {
      this.#unsent.length = 0;
      this.#host.flow.remove(this);
    }
    this.#host.closed(this);
    this.#reader?.closed();
  }

  #queue(bytes: Uint8Array): void {
    if (this.#unsent.push(bytes) === 1) this.#host.flow.add(this);
  }

  /** After the reader has consumed all data: reports the end, or renews the window. */
  #afterRead(): void {
    if (this.#isPaused || this.isClosed || this.#isEndReported) return;
    if (this.hasReceivedEnd) {
      this.#isEndReported = true;
      this.#reader?.end(this.#last);
    } else if (2 * this.#receivedBytes >= DEFAULT_WINDOW_BYTES) {
      this.#host.writer.numbers(FRAME.windowUpdate, this.id, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
  }
}
