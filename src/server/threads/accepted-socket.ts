// A connection that a socket thread has accepted, with as much of a socket as Node's HTTP server
// and our own code use. The thread holds little in either direction, so a client that does not
// read shows in `writableLength`, as on a socket.

import { Duplex } from 'node:stream';
import {
  type Ends,
  errorOf,
  LONG_WRITE_BYTES,
  type OfConnection,
  UNTAKEN_BYTES_MAX,
} from './messages.ts';
import type { SocketThread } from './thread.ts';

export class AcceptedSocket extends Duplex {
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  bytesRead = 0;
  readonly #thread: SocketThread;
  readonly #id: number;
  readonly #endTimeoutMs: number;
  #untakenBytes = 0;
  #unconfirmedBytes = 0;
  #confirmed: (() => void) | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #endTimer: NodeJS.Timeout | undefined;

  /** `endTimeoutMs`: how long the last bytes may wait for the client to read. */
  constructor(thread: SocketThread, id: number, ends: Ends, endTimeoutMs: number) {
    super({ allowHalfOpen: true, highWaterMark: LONG_WRITE_BYTES });
    this.remoteAddress = ends.remoteAddress;
    this.remotePort = ends.remotePort;
    this.localAddress = ends.localAddress;
    this.localPort = ends.localPort;
    this.#thread = thread;
    this.#id = id;
    this.#endTimeoutMs = endTimeoutMs;
  }

  hear(message: OfConnection): void {
    if (this.destroyed) return;
    if (message.kind === 'read') {
      this.bytesRead += message.bytes.length;
      this.#untakenBytes += message.bytes.length;
      this.#idleTimer?.refresh();
      this.push(message.bytes);
    } else if (message.kind === 'written') {
      const confirmed = this.#confirmed;
      this.#confirmed = undefined;
      this.#idleTimer?.refresh();
      confirmed?.();
    } else if (message.kind === 'ended') this.push(null);
    else if (message.kind === 'closed') this.destroy(message.error && errorOf(message.error));
  }

  /** Emits `timeout` whenever nothing was read or written for so long. 0: never. */
  setTimeout(timeoutMs: number): this {
    clearTimeout(this.#idleTimer);
    this.#idleTimer =
      timeoutMs === 0 || this.destroyed
        ? undefined
        : setTimeout(() => this.emit('timeout'), timeoutMs).unref();
    return this;
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  override _read(): void {
    if (this.#untakenBytes < UNTAKEN_BYTES_MAX / 2) return;
    this.#thread.tell({ kind: 'taken', id: this.#id, byteCount: this.#untakenBytes });
    this.#untakenBytes = 0;
  }

  override _write(bytes: Uint8Array, _encoding: string, done: () => void): void {
    this.#idleTimer?.refresh();
    this.#unconfirmedBytes += bytes.length;
    const confirms = this.#unconfirmedBytes >= LONG_WRITE_BYTES;
    this.#thread.tell({ kind: 'write', id: this.#id, bytes, begins: undefined, confirms });
    if (confirms) {
      this.#unconfirmedBytes = 0;
      this.#confirmed = done;
    } else done();
  }

  override _writev(parts: { chunk: Uint8Array }[], done: () => void): void {
    this._write(Buffer.concat(parts.map(({ chunk }) => chunk)), 'buffer', done);
  }

  override _final(done: () => void): void {
    this.#thread.tell({ kind: 'end', id: this.#id });
    this.#endTimer = setTimeout(() => this.destroy(), this.#endTimeoutMs).unref();
    this.#confirmed = () => {
      clearTimeout(this.#endTimer);
      done();
    };
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idleTimer);
    clearTimeout(this.#endTimer);
    this.#idleTimer = undefined;
    this.#thread.tell({ kind: 'close', id: this.#id });
    done(error);
  }
}
