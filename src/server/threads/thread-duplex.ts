// The main thread's stream for a connection whose socket lives in a worker thread. The worker reads
// only as far ahead as the stream's reader allows.

import { Duplex } from 'node:stream';
import { LONG_WRITE_BYTES, UNCONSUMED_BYTES_MAX } from './messages.ts';
import type { SocketThread } from './thread.ts';

export class ThreadDuplex extends Duplex {
  bytesRead = 0;
  protected readonly thread: SocketThread;
  protected readonly id: number;
  #unconsumedBytes = 0;

  constructor(thread: SocketThread, id: number, allowHalfOpen: boolean) {
    super({ allowHalfOpen, highWaterMark: LONG_WRITE_BYTES });
    this.thread = thread;
    this.id = id;
  }

  protected receive(bytes: Uint8Array): void {
    this.bytesRead += bytes.length;
    this.#unconsumedBytes += bytes.length;
    if (this.readableFlowing === true && this.readableLength === 0 && Buffer.isBuffer(bytes)) {
      // `push` would do the same, and then spend a tick on asking for more.
      this.emit('data', bytes);
      this._read();
    } else this.push(bytes);
  }

  override _read(): void {
    if (this.#unconsumedBytes < UNCONSUMED_BYTES_MAX / 2) return;
    this.thread.send({ kind: 'taken', id: this.id, byteCount: this.#unconsumedBytes });
    this.#unconsumedBytes = 0;
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.thread.send({ kind: 'close', id: this.id });
    done(error);
  }
}
