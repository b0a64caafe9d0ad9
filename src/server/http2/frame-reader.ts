// Cuts what a connection receives into frames, checks their form (RFC 9113 §4, §6), and joins the
// parts of header blocks.
// Invariant: it holds at most one frame and one header block.

import { ByteBuffer } from './byte-buffer.ts';
import {
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEAD_BYTES,
  LOW_31_BITS,
  PREFACE,
  SETTING,
} from './frames.ts';

/** Buffers are slices of what was read, and are not to be kept. */
export interface FrameListener {
  /** `frameBytes` includes the padding, which counts for flow control. */
  data(streamId: number, bytes: Buffer, frameBytes: number, isEnd: boolean): void;
  headers(streamId: number, block: Buffer, isEnd: boolean): void;
  reset(streamId: number, code: number): void;
  settings(settings: ReadonlyMap<number, number>): void;
  ping(payload: Buffer, isAck: boolean): void;
  goaway(lastStreamId: number, code: number): void;
  windowUpdate(streamId: number, bytes: number): void;
}

/**
 * Each fragment of a header block counts as at least this many bytes, so that a flood of empty
 * CONTINUATION frames also hits the size limit.
 */
const PART_BYTES_MIN = 128;
const SETTING_BYTES = 6;
const SETTINGS_MAX = 32;
const PRIORITY_BYTES = 5;

interface OpenBlock {
  readonly streamId: number;
  readonly isEnd: boolean;
  readonly bytes: ByteBuffer;
  countedBytes: number;
}

export class FrameReader {
  /** Frames read since the session last reset this count. */
  frameCount = 0;
  readonly #listener: FrameListener;
  readonly #blockBytesMax: number;
  /** What is still to come of the client's preface. */
  #preface: Buffer;
  #hasSettings = false;
  #isStopped = false;
  #rest: Buffer | undefined;
  #block: OpenBlock | undefined;

  constructor(listener: FrameListener, isServer: boolean, blockBytesMax: number) {
    this.#listener = listener;
    this.#preface = PREFACE.subarray(isServer ? 0 : PREFACE.length);
    this.#blockBytesMax = blockBytesMax;
  }

  /** Reports no more frames, not even from the current read. */
  stop(): void {
    this.#isStopped = true;
  }

  /** @throws ConnectionError */
  read(chunk: Buffer): void {
    const bytes = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = this.#preface.length === 0 ? 0 : this.#readPreface(bytes);
    while (!this.#isStopped && at + FRAME_HEAD_BYTES <= bytes.length) {
      const length = bytes.readUInt32BE(at) >>> 8;
      if (length > FRAME_BYTES_MAX) throw wrongSize();
      const end = at + FRAME_HEAD_BYTES + length;
      if (end > bytes.length) break;
      const streamId = bytes.readInt32BE(at + 5) & LOW_31_BITS;
      const payload = bytes.subarray(at + FRAME_HEAD_BYTES, end);
      this.frameCount += 1;
      this.#frame(bytes[at + 3] ?? 0, bytes[at + 4] ?? 0, streamId, payload);
      at = end;
    }
    this.#rest = at === bytes.length || this.#isStopped ? undefined : bytes.subarray(at);
  }

  #readPreface(bytes: Buffer): number {
    const count = Math.min(bytes.length, this.#preface.length);
    if (bytes.compare(this.#preface, 0, count, 0, count) !== 0) throw unexpected('no preface');
    this.#preface = this.#preface.subarray(count);
    return count;
  }

  #frame(type: number, flags: number, streamId: number, payload: Buffer): void {
    if (this.#block !== undefined) {
      if (type !== FRAME.continuation || streamId !== this.#block.streamId) {
        throw unexpected('a frame within a header block');
      }
      this.#continueBlock(this.#block, flags, payload);
    } else if (!this.#hasSettings && type !== FRAME.settings) {
      throw unexpected('a frame before the settings');
    } else if (streamId === 0) this.#connectionFrame(type, flags, payload);
    else this.#streamFrame(type, flags, streamId, payload);
  }

  #streamFrame(type: number, flags: number, streamId: number, payload: Buffer): void {
    const isEnd = (flags & FLAG.endStream) !== 0;
    switch (type) {
      case FRAME.data:
        this.#listener.data(streamId, contentOf(payload, flags, 0), payload.length, isEnd);
        return;
      case FRAME.headers: {
        const part = contentOf(payload, flags, (flags & FLAG.priority) === 0 ? 0 : PRIORITY_BYTES);
        if ((flags & FLAG.endHeaders) !== 0) this.#listener.headers(streamId, part, isEnd);
        else {
          this.#block = { streamId, isEnd, bytes: new ByteBuffer(), countedBytes: 0 };
          this.#continueBlock(this.#block, flags, part);
        }
        return;
      }
      case FRAME.priority:
        requireLength(payload, PRIORITY_BYTES);
        return;
      case FRAME.reset:
        this.#listener.reset(streamId, requireLength(payload, 4).readUInt32BE(0));
        return;
      case FRAME.windowUpdate:
        this.#listener.windowUpdate(
          streamId,
          requireLength(payload, 4).readInt32BE(0) & LOW_31_BITS,
        );
        return;
      default:
        // Frames of unknown types are extensions, and are ignored.
        if (type <= FRAME.continuation) throw unexpected(`a frame of type ${type} on a stream`);
    }
  }

  #connectionFrame(type: number, flags: number, payload: Buffer): void {
    const isAck = (flags & FLAG.ack) !== 0;
    switch (type) {
      case FRAME.settings:
        if (isAck) requireLength(payload, 0);
        else {
          this.#hasSettings = true;
          this.#listener.settings(settingsOf(payload));
        }
        return;
      case FRAME.ping:
        this.#listener.ping(requireLength(payload, 8), isAck);
        return;
      case FRAME.goaway:
        if (payload.length < 8) throw wrongSize();
        this.#listener.goaway(payload.readInt32BE(0) & LOW_31_BITS, payload.readUInt32BE(4));
        return;
      case FRAME.windowUpdate:
        this.#listener.windowUpdate(0, requireLength(payload, 4).readInt32BE(0) & LOW_31_BITS);
        return;
      default:
        if (type <= FRAME.continuation)
          throw unexpected(`a frame of type ${type} without a stream`);
    }
  }

  #continueBlock(block: OpenBlock, flags: number, part: Buffer): void {
    block.countedBytes += Math.max(part.length, PART_BYTES_MIN);
    if (block.countedBytes > this.#blockBytesMax) {
      throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, 'a header block that is too long');
    }
    block.bytes.append(part);
    if ((flags & FLAG.endHeaders) === 0) return;
    this.#block = undefined;
    this.#listener.headers(block.streamId, block.bytes.take(), block.isEnd);
  }
}

/** The payload without its padding, and without its first `skippedBytes`. */
function contentOf(payload: Buffer, flags: number, skippedBytes: number): Buffer {
  const isPadded = (flags & FLAG.padded) !== 0;
  if (!isPadded && skippedBytes === 0) return payload;
  const start = skippedBytes + (isPadded ? 1 : 0);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  if (start > end) throw unexpected('a frame that is shorter than its padding');
  return payload.subarray(start, end);
}

/** If a setting is repeated, the last value wins, but for the table size the smallest. */
function settingsOf(payload: Buffer): ReadonlyMap<number, number> {
  if (payload.length % SETTING_BYTES !== 0) throw wrongSize();
  if (payload.length > SETTINGS_MAX * SETTING_BYTES) {
    throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, 'too many settings');
  }
  const settings = new Map<number, number>();
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const id = payload.readUInt16BE(at);
    const most = id === SETTING.headerTableSize ? settings.get(id) : undefined;
    settings.set(id, Math.min(payload.readUInt32BE(at + 2), most ?? Infinity));
  }
  return settings;
}

function requireLength(payload: Buffer, length: number): Buffer {
  if (payload.length !== length) throw wrongSize();
  return payload;
}

function wrongSize(): ConnectionError {
  return new ConnectionError(ERROR.FRAME_SIZE_ERROR, 'a frame of a wrong size');
}

export function unexpected(what: string): ConnectionError {
  return new ConnectionError(ERROR.PROTOCOL_ERROR, what);
}
