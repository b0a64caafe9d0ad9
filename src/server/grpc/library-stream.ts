// A stream in the shape of node:http2's, as far as the gRPC library uses it. The library serves
// what is rare on the built-in HTTP/2: health, reflection, and unknown methods.

import type { OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Headers, Http2Stream } from '../http2/index.ts';
import type { Transfer } from './transfer.ts';

export class LibraryStream extends Duplex {
  readonly session: { readonly socket: Socket };
  readonly #stream: Http2Stream;
  #transfer: Transfer | undefined;
  #written: (() => void) | undefined;

  constructor(stream: Http2Stream, socket: Socket) {
    // What the library does not read at once waits in the stream, which bounds it.
    super({ readableHighWaterMark: 1 });
    this.#stream = stream;
    this.session = { socket };
    // A call that has ended may still be written to.
    this.on('error', () => undefined);
  }

  /** Hands the request to the library. */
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
    else this.#stream.respond(asTexts(headers));
  }

  sendTrailers(trailers: OutgoingHttpHeaders): void {
    this.#stream.end(undefined, asTexts(trailers));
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

function asTexts(headers: OutgoingHttpHeaders): Headers {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name, value?.toString()]),
  );
}
