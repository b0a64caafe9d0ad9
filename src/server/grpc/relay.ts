// The stream that grpc-js gets in place of a client's socket. Given the socket itself, Node would
// read it natively, so that nothing could pace a client, or see what grpc-js buffers for it.
//
// Invariants
//   RX1. Frames pass whole, unchanged and in order.
//   RX2. A call starts before the next frame passes. Node starts it in a tick. If a later frame had
//        destroyed its stream by then, grpc-js would throw where nothing can catch it.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Cancel, Clock } from '../../base/ports.ts';
import {
  endsHeaders,
  FRAME,
  type FrameHead,
  HEAD_BYTES,
  headOf,
  PAYLOAD_BYTES_MAX,
  PREFACE_BYTES,
  SHUTDOWN_NOTICE,
} from './frames.ts';
import type { PacedConnection, ReadPacer } from './read-pacer.ts';

export interface Observer {
  /** A frame of the client, before grpc-js gets it. */
  received(head: FrameHead, payload: Buffer): void;
  /** No further frame passes right now. */
  paused(): void;
  /** A frame of grpc-js. */
  sent(head: FrameHead): void;
}

const BATCH_BYTES = 64 * 1024;
const BATCH_FRAMES = 256;
/** The time for the client to read the last frames. */
const LINGER_MS = 1_000;
const NO_BYTES = Buffer.alloc(0);

export class Relay extends Duplex implements PacedConnection {
  readonly #wake: () => void;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #observer: Observer;
  #isFlowing = false;
  #hasPreface = false;
  /** The head of the frame whose payload is still to come. */
  #head: Buffer | undefined;
  #cancelLinger: Cancel | undefined;

  constructor(socket: Socket, observer: Observer, deps: { clock: Clock; pacer: ReadPacer }) {
    super();
    this.#socket = socket;
    this.#clock = deps.clock;
    this.#observer = observer;
    this.#wake = () => deps.pacer.wake(this);
    socket.on('readable', this.#wake);
    socket.on('end', () => this.destroy()).on('close', () => this.destroy());
    this.once('resume', () => {
      this.#isFlowing = true;
      this.#wake();
    });
    // Ignored, because grpc-js sees the close that follows.
    this.on('error', () => undefined);
  }

  /** A batch ends with a call's headers (RX2). */
  readBatch(): boolean {
    let count = 0;
    for (let bytes = 0; bytes < BATCH_BYTES && count < BATCH_FRAMES; count += 1) {
      const head = this.#passFrame();
      if (head === undefined) break;
      if (endsHeaders(head)) return true;
      bytes += head.length;
    }
    this.#observer.paused();
    return count > 0;
  }

  /**
   * Node pauses its input until the iteration after each write, so a busy connection would get one
   * frame through in an iteration. The relay waits only for a client that does not read.
   */
  override pause(): this {
    return this;
  }

  /** Does nothing before Node has written its settings, which must be the first frame. */
  announceShutdown(): void {
    if (this.writable && this.#socket.bytesWritten > 0) this.write(SHUTDOWN_NOTICE);
  }

  /** Closes the connection soon, whatever the client does. */
  linger(): void {
    if (!this.destroyed) this.#cancelLinger ??= this.#clock.after(LINGER_MS, () => this.destroy());
  }

  #passFrame(): FrameHead | undefined {
    if (!this.#isFlowing || this.#socket.writableLength > 0) return undefined;
    if (!this.#hasPreface) {
      const preface = this.#take(PREFACE_BYTES);
      if (preface === undefined) return undefined;
      this.#hasPreface = true;
      this.push(preface);
    }
    this.#head ??= this.#take(HEAD_BYTES);
    if (this.#head === undefined) return undefined;
    const head = headOf(this.#head);
    if (head.length > PAYLOAD_BYTES_MAX) this.destroy();
    const payload = this.#take(head.length);
    if (payload === undefined) return undefined;
    const frame = Buffer.concat([this.#head, payload]);
    this.#head = undefined;
    this.#observer.received(head, payload);
    this.push(frame);
    return head;
  }

  #take(length: number): Buffer | undefined {
    if (!this.writable) return undefined;
    const bytes = length === 0 ? NO_BYTES : (this.#socket.read(length) as Buffer | null);
    // A socket that has ended returns fewer.
    return bytes?.length === length ? bytes : undefined;
  }

  override _read(): void {
    // The pacer decides when to read.
  }

  /** Node writes only whole frames. */
  override _writev(pieces: { readonly chunk: Buffer }[], written: () => void): void {
    const frames = Buffer.concat(pieces.map(({ chunk }) => chunk));
    this.#socket.write(frames, () => {
      written();
      this.#wake();
    });
    for (let at = 0; at + HEAD_BYTES <= frames.length; ) {
      const head = headOf(frames, at);
      this.#observer.sent(head);
      // When nghttp2 fails a connection, Node may leave it open and its calls unanswered.
      if (head.type === FRAME.goaway && frames.readUInt32BE(at + HEAD_BYTES + 4) !== 0) this.end();
      at += HEAD_BYTES + head.length;
    }
  }

  override _final(done: () => void): void {
    this.#socket.end();
    this.linger();
    done();
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.#cancelLinger?.();
    this.#socket.destroy();
    done();
  }
}
