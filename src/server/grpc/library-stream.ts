// Adapts a stream of Assent's own HTTP/2 server to node:http2's stream interface, as far as the
// gRPC library uses it. The library serves only the rare calls: health, reflection, and unknown
// methods.

import type { OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Headers, Http2Stream } from '../http2/index.ts';
import type { Transfer } from './transfer.ts';

/** Presents a stream of Assent's own HTTP/2 server to grpc-js as one of node:http2. */
export class LibraryStream extends Duplex {
  readonly session: { readonly socket: Socket };
  readonly #stream: Http2Stream;
  #transfer: Transfer | undefined;
  #written: (() => void) | undefined;

  constructor(stream: Http2Stream, socket: Socket) {
    // Buffers as little as possible: unread data waits in the HTTP/2 stream, which bounds it.
    super({ readableHighWaterMark: 1 });
    this.#stream = stream;
    this.session = { socket };
    // Ignores errors, because the library may still write to a call that has ended.
    this.on('error', () => undefined);
  }

  /** Starts passing the request to the library. `transfer` enforces its time and size limits. */
  begin(transfer: Transfer): void {
    this.#transfer = transfer;
    this.#stream.read({
      data: (bytes) => {
        if (transfer.received(bytes.length) && !this.push(Buffer.from(bytes))) this.#stream.pause();
      },
      end: () => {
        transfer.arrived();
        this.push(null);
      },
      drained: () => {
        const written = this.#written;
        this.#written = undefined;
        written?.();
      },
      closed: () => {
        transfer.closed();
        this.destroy();
      },
    });
  }

  respond(headers: OutgoingHttpHeaders, options?: { readonly endStream?: boolean }): void {
    if (options?.endStream === true) this.sendTrailers(headers);
    else this.#stream.respond(asStringHeaders(headers));
  }

  sendTrailers(trailers: OutgoingHttpHeaders): void {
    this.#stream.end(undefined, asStringHeaders(trailers));
  }

  override _read(): void {
    if (this.#transfer !== undefined) this.#stream.resume();
  }

  override _write(bytes: Buffer, _encoding: string, written: () => void): void {
    this.#written = written;
    this.#stream.write(bytes);
    this.#transfer?.responded(bytes.length);
  }

  override _final(done: () => void): void {
    this.emit('wantTrailers');
    done();
  }
}

function asStringHeaders(headers: OutgoingHttpHeaders): Headers {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name, value?.toString()]),
  );
}
