// Writes the HTTP/2 frames of one connection. Frames are buffered, and flushed in one write before
// the event loop continues. So a check that allowed a request still holds when it is written.

import type { Writable } from 'node:stream';
import { ByteBuffer } from './byte-buffer.ts';
import type { Headers } from './fields.ts';
import { FLAG, FRAME, FRAME_BYTES_MAX, FRAME_HEAD_BYTES } from './frames.ts';
import type { HpackEncoder } from './hpack-encoder.ts';

const CAPACITY_MIN = 1_024;

export class FrameWriter {
  readonly #socket: Writable;
  readonly #encoder: HpackEncoder;
  readonly #written: () => void;
  readonly #out = new ByteBuffer(CAPACITY_MIN);
  #isFlushDue = false;

  /** `written` is called whenever a write to the socket has completed. */
  constructor(socket: Writable, encoder: HpackEncoder, written: () => void) {
    this.#socket = socket;
    this.#encoder = encoder;
    this.#written = written;
  }

  /** Bytes that have not left this process yet. */
  get backlogBytes(): number {
    return this.#out.length + this.#socket.writableLength;
  }

  raw(bytes: Uint8Array): void {
    this.#out.append(bytes);
    this.#flushSoon();
  }

  frame(type: number, flags: number, streamId: number, payload?: Uint8Array): void {
    this.#writeFrameHeader(type, flags, streamId, payload?.length ?? 0);
    if (payload !== undefined) this.#out.append(payload);
  }

  /** Writes a frame whose payload is unsigned 32-bit integers. */
  numbers(type: number, streamId: number, ...numbers: readonly number[]): void {
    this.#writeFrameHeader(type, 0, streamId, 4 * numbers.length);
    const out = this.#out;
    for (const number of numbers) out.length = out.bytes.writeUInt32BE(number, out.length);
  }

  settings(settings: readonly (readonly [id: number, value: number])[]): void {
    this.#writeFrameHeader(FRAME.settings, 0, 0, 6 * settings.length);
    const out = this.#out;
    for (const [id, value] of settings) {
      out.length = out.bytes.writeUInt32BE(value, out.bytes.writeUInt16BE(id, out.length));
    }
  }

  headers(streamId: number, headerSets: readonly Headers[], isEnd: boolean): void {
    const out = this.#out;
    const start = out.length;
    const endStream = isEnd ? FLAG.endStream : 0;
    this.#writeFrameHeader(FRAME.headers, endStream | FLAG.endHeaders, streamId, 0);
    this.#encoder.encode(out, headerSets);
    const length = out.length - start - FRAME_HEAD_BYTES;
    if (length <= FRAME_BYTES_MAX) {
      out.bytes.writeUIntBE(length, start, 3);
      return;
    }
    const block = Buffer.from(out.bytes.subarray(out.length - length, out.length));
    out.length = start;
    this.frame(FRAME.headers, endStream, streamId, block.subarray(0, FRAME_BYTES_MAX));
    for (let at = FRAME_BYTES_MAX; at < length; at += FRAME_BYTES_MAX) {
      const flags = at + FRAME_BYTES_MAX >= length ? FLAG.endHeaders : 0;
      this.frame(FRAME.continuation, flags, streamId, block.subarray(at, at + FRAME_BYTES_MAX));
    }
  }

  readonly flush = (): void => {
    this.#isFlushDue = false;
    const bytes = this.#out.take();
    if (bytes.length > 0 && this.#socket.writable) this.#socket.write(bytes, this.#written);
  };

  /** Writes a frame header, and reserves capacity for the payload. */
  #writeFrameHeader(type: number, flags: number, streamId: number, length: number): void {
    const out = this.#out;
    const bytes = out.reserve(FRAME_HEAD_BYTES + length);
    bytes.writeUInt32BE(length * 256 + type, out.length);
    bytes[out.length + 4] = flags;
    out.length = bytes.writeUInt32BE(streamId, out.length + 5);
    this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    process.nextTick(this.flush);
  }
}
