// A connection through an HTTP proxy, by CONNECT (RFC 9110 §9.3.6). Invariant: writes are held back
// until the proxy has accepted the tunnel, which then emits `connect`.

import { connect, type LookupFunction, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { HttpProxy } from '../../base/addresses.ts';
import { TCP_KEEP_ALIVE_MS } from './messages.ts';

const HEAD_BYTES_MAX = 16 * 1024;

export class Tunnel extends Duplex {
  readonly #socket: Socket;
  /** The proxy's response so far. Undefined once it has accepted the tunnel. */
  #head: Buffer | undefined = Buffer.alloc(0);

  /** `authority`: the host and port to reach. `lookup` resolves the proxy's name. */
  constructor(proxy: HttpProxy, authority: string, lookup: LookupFunction) {
    super({ allowHalfOpen: false });
    const { host, port, authorization } = proxy;
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS };
    const socket = connect({ host, port, lookup, noDelay: true, ...keepAlive });
    this.#socket = socket;
    const credentials =
      authorization === undefined ? '' : `Proxy-Authorization: ${authorization}\r\n`;
    socket.write(`CONNECT ${authority} HTTP/1.1\r\nHost: ${authority}\r\n${credentials}\r\n`);
    socket.on('data', (bytes: Buffer) => this.#arrived(bytes));
    socket.on('error', (error) => this.destroy(error));
    socket.on('end', () => {
      if (this.#head === undefined) this.push(null);
      else this.destroy(refusal('closed the connection'));
    });
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    if (this.#head === undefined) this.#socket.write(bytes, done);
    else this.once('connect', () => this.#socket.write(bytes, done));
  }

  override _final(done: () => void): void {
    this.#socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroy();
    done(error);
  }

  #arrived(bytes: Buffer): void {
    if (this.#head === undefined) {
      if (!this.push(bytes)) this.#socket.pause();
      return;
    }
    const head = Buffer.concat([this.#head, bytes]);
    this.#head = head;
    const end = head.indexOf('\r\n\r\n');
    if (end === -1 && head.length <= HEAD_BYTES_MAX) return;
    const status = /^HTTP\/1\.[01] (\d{3})/.exec(head.toString('latin1', 0, 12))?.[1];
    if (end === -1 || status?.startsWith('2') !== true) {
      this.destroy(refusal(`answered ${(end !== -1 && status) || 'no HTTP'} to CONNECT`));
      return;
    }
    this.#head = undefined;
    this.emit('connect');
    if (end + 4 < head.length) this.#arrived(head.subarray(end + 4));
  }
}

function refusal(what: string): Error {
  return Object.assign(new Error(`ECONNREFUSED: the proxy ${what}`), { code: 'ECONNREFUSED' });
}
