// A byte-bounded write queue. Frames of one event loop iteration share a write, except with
// `writeNow`.
//
// Invariant: frames are written in the order of `push`. A frame's `written` callback runs when it
// is handed to the socket, so that a frame that was never sent can be told from one that may have
// arrived.

import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';

interface QueuedFrame {
  readonly frame: Buffer;
  readonly written: (() => void) | undefined;
}

/** Up to this size, copying the frames into one buffer is cheaper than a vectored write. */
const COPY_BYTES_MAX = 64 * 1024;

export class WriteQueue {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  #waiting: QueuedFrame[] = [];
  #waitingBytes = 0;
  #scheduled = false;

  constructor(socket: Socket, clock: Clock, bytesMax: number) {
    this.#socket = socket;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  /** False when the queue is full: the frame was not taken. */
  push(frame: Buffer, written?: () => void): boolean {
    const { bytes } = this;
    if (bytes > 0 && bytes + frame.length > this.#bytesMax) return false;
    this.#waiting.push({ frame, written });
    this.#waitingBytes += frame.length;
    if (!this.#scheduled) {
      this.#scheduled = true;
      this.#clock.defer(() => this.flush());
    }
    return true;
  }

  /**
   * Like `push`, but writes at once if the queue is empty. For a latency-sensitive frame that could
   * seldom be batched with another.
   */
  writeNow(frame: Buffer): boolean {
    if (this.bytes > 0 || !this.#socket.writable) return this.push(frame);
    this.#socket.write(frame);
    return true;
  }

  flush(): void {
    this.#scheduled = false;
    const waiting = this.#waiting;
    const totalBytes = this.#waitingBytes;
    if (waiting.length === 0 || this.#socket.destroyed || !this.#socket.writable) return;
    this.#waiting = [];
    this.#waitingBytes = 0;
    const [first] = waiting;
    if (waiting.length === 1 && first !== undefined) {
      this.#socket.write(first.frame);
    } else if (totalBytes <= COPY_BYTES_MAX) {
      this.#socket.write(
        Buffer.concat(
          waiting.map(({ frame }) => frame),
          totalBytes,
        ),
      );
    } else {
      this.#socket.cork();
      for (const { frame } of waiting) this.#socket.write(frame);
      this.#socket.uncork();
    }
    for (const { written } of waiting) written?.();
  }
}
