// A plaintext connection for node:http2, which writes a request only at the end of the event loop's
// iteration, or when an earlier write has drained. So the lease and the egress policy are checked
// again here, as a TLS thread does for its connections (threads/write-gate.ts).

import { connect, type LookupFunction } from 'node:net';
import { Duplex } from 'node:stream';
import { addressText, type HttpProxy } from '../../../base/addresses.ts';
import { TCP_KEEP_ALIVE_MS, Tunnel, type WriteGate } from '../../threads/index.ts';

/** The stream under an HTTP/2 session. It breaks instead of sending a request too late. */
export interface GatedStream extends Duplex {
  readonly bytesRead: number;
  readonly hasUnwrittenRequest: boolean;
  /**
   * Announces that the next write contains a request. Returns a function that tells whether the
   * request was certainly never sent.
   */
  beginRequest(): () => boolean;
}

interface GatedSocketDeps {
  readonly host: string;
  readonly port: number;
  /** The proxy to tunnel through, whose name `lookup` resolves. */
  readonly proxy: HttpProxy | undefined;
  readonly lookup: LookupFunction;
  readonly gate: WriteGate | undefined;
}

export class GatedSocket extends Duplex implements GatedStream {
  bytesRead = 0;
  readonly #socket: Duplex;
  readonly #gate: WriteGate | undefined;
  #writeCount = 0;
  /** The version of the egress policy that allowed the first request of the next write. */
  #policyVersion: number | undefined;

  constructor({ host, port, proxy, lookup, gate }: GatedSocketDeps, connected: () => void) {
    super({ allowHalfOpen: false });
    this.#gate = gate;
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS };
    const socket: Duplex =
      proxy === undefined
        ? connect({ host, port, noDelay: true, ...keepAlive })
        : new Tunnel(proxy, addressText({ host, port }), lookup);
    this.#socket = socket;
    socket.once('connect', connected);
    socket.on('data', (bytes: Buffer) => {
      this.bytesRead += bytes.length;
      if (!this.push(bytes)) socket.pause();
    });
    socket.on('end', () => {
      this.push(null);
      // After a protocol error, node:http2 stops reading without a word, and would miss the end.
      this.resume();
    });
    socket.on('error', (error) => this.destroy(error));
  }

  get hasUnwrittenRequest(): boolean {
    return this.#policyVersion !== undefined;
  }

  beginRequest(): () => boolean {
    this.#policyVersion ??= this.#gate?.policyVersion ?? 0;
    const writeCount = this.#writeCount;
    return () => this.destroyed && this.#writeCount === writeCount;
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    const policyVersion = this.#policyVersion;
    if (policyVersion !== undefined && this.#gate?.admits(policyVersion) === false) {
      done(new Error('a request was held up in this node'));
      return;
    }
    this.#policyVersion = undefined;
    this.#writeCount += 1;
    this.#socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: () => void): void {
    this.#socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroy();
    done(error);
  }
}
