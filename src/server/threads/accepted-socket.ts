// The main thread's proxy for a connection that a socket thread (a worker thread for network I/O)
// has accepted. It implements as much of `net.Socket` as Node's HTTP server and our own code use.
// The thread buffers little in either direction, so a client that does not read shows in
// `writableLength`, as on a socket.

import {
  type ConnectionMessage,
  errorOf,
  LONG_WRITE_BYTES,
  type SocketAddresses,
} from './messages.ts';
import type { SocketThread } from './thread.ts';
import { ThreadDuplex } from './thread-duplex.ts';

export class AcceptedSocket extends ThreadDuplex {
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly #endTimeoutMs: number;
  #unconfirmedBytes = 0;
  #confirmed: (() => void) | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #endTimer: NodeJS.Timeout | undefined;

  /** `endTimeoutMs`: how long the last bytes may wait for the client to read. */
  constructor(thread: SocketThread, id: number, addresses: SocketAddresses, endTimeoutMs: number) {
    super(thread, id, true);
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.#endTimeoutMs = endTimeoutMs;
  }

  onMessage(message: ConnectionMessage): void {
    if (this.destroyed) return;
    if (message.kind === 'read') {
      this.#idleTimer?.refresh();
      this.receive(message.bytes);
    } else if (message.kind === 'written') {
      const confirmed = this.#confirmed;
      this.#confirmed = undefined;
      this.#idleTimer?.refresh();
      confirmed?.();
    } else if (message.kind === 'ended') this.push(null);
    else if (message.kind === 'closed') this.destroy(message.error && errorOf(message.error));
  }

  /** Emits `timeout` whenever nothing was read or written for `timeoutMs`. 0 disables it. */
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

  override _write(bytes: Uint8Array, _encoding: string, done: () => void): void {
    this.#idleTimer?.refresh();
    this.#unconfirmedBytes += bytes.length;
    const needsAck = this.#unconfirmedBytes >= LONG_WRITE_BYTES;
    this.thread.send({ kind: 'write', id: this.id, bytes, requestStart: undefined, needsAck });
    if (needsAck) {
      this.#unconfirmedBytes = 0;
      this.#confirmed = done;
    } else done();
  }

  override _writev(parts: { chunk: Uint8Array }[], done: () => void): void {
    this._write(Buffer.concat(parts.map(({ chunk }) => chunk)), 'buffer', done);
  }

  override _final(done: () => void): void {
    this.thread.send({ kind: 'end', id: this.id });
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
    super._destroy(error, done);
  }
}
