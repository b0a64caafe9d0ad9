// One call that is served by `@grpc/grpc-js` ("the library"). As its interceptor, this applies the
// limits and checks that the library lacks.
//
// Invariant: a handler gets no message or half-close of a call that has ended.

import type { Duplex } from 'node:stream';
import {
  Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
} from '@grpc/grpc-js';
import type { Priority } from '../../base/priority.ts';
import { ERROR } from '../http2/index.ts';
import type { Permit } from '../listener/access-control.ts';
import { NodeStream } from './library-session.ts';
import { LibraryStream } from './library-stream.ts';
import type { CallHead } from './protocol.ts';
import { PrefixCheck } from './request-checks.ts';
import { ACCEPTED_ENCODINGS, type CallStatus, libraryStatus } from './status.ts';
import { Transfer } from './transfer.ts';

export interface LibraryMethod {
  /** The priority in admission control. Defined only for dtm's methods that use the engine. */
  readonly priority: Priority | undefined;
  readonly isStreaming: boolean;
}

/** The grpc-js interceptor of one call. It applies the limits that grpc-js lacks. */
export class LibraryCall extends ServerInterceptingCall {
  readonly head: CallHead;
  readonly permit: Permit;
  readonly #next: ServerInterceptingCallInterface;
  readonly #duplex: Duplex;
  readonly #method: LibraryMethod;
  readonly #transfer: Transfer;
  #hasEnded = false;

  /**
   * `duplex` is the library's view of the stream. `started` gets the same metadata object as the
   * handler.
   */
  constructor(
    next: ServerInterceptingCallInterface,
    { head, permit, duplex }: { head: CallHead; permit: Permit; duplex: Duplex },
    method: LibraryMethod,
    started: (metadata: Metadata) => void,
  ) {
    super(next, {
      start: (begin) =>
        begin({
          onReceiveMetadata: (metadata, pass) => {
            started(metadata);
            pass(metadata);
          },
          onReceiveMessage: (message, pass) => {
            if (method.isStreaming) this.#transfer.messageConsumed();
            if (this.#isOpen()) pass(message);
          },
          onReceiveHalfClose: (pass) => {
            if (this.#isOpen()) pass();
          },
          onCancel: () => this.#ended(),
        }),
      sendMetadata: (_metadata, pass) => {
        const metadata = new Metadata();
        metadata.set('grpc-accept-encoding', ACCEPTED_ENCODINGS);
        pass(metadata);
      },
      sendMessage: (message, pass) => {
        pass(message);
        if (head.stream instanceof NodeStream) this.#transfer.responded(duplex.writableLength);
      },
    });
    this.head = head;
    this.permit = permit;
    this.#next = next;
    this.#duplex = duplex;
    this.#method = method;
    this.#transfer = new Transfer(
      head.stream,
      head.connection,
      method.priority,
      method.isStreaming,
    );
  }

  /** To be called when the library has started the call. */
  begin(): void {
    const duplex = this.#duplex;
    const transfer = this.#transfer;
    const prefixes = new PrefixCheck(this.head.headers, this.#method.isStreaming);
    // These listeners run before those of the library, the last one first.
    duplex.prependListener('data', (bytes: Buffer) => {
      const problem = this.#isOpen() ? prefixes.read(bytes) : undefined;
      if (problem !== undefined) this.#fail(problem);
    });
    if (duplex instanceof LibraryStream) {
      duplex.begin(transfer);
      return;
    }
    duplex.prependListener(
      'data',
      (bytes: Buffer) => this.#isOpen() && transfer.received(bytes.length),
    );
    duplex.prependListener('end', () => transfer.arrived());
    duplex.once('close', () => transfer.closed());
  }

  override getPeer(): string {
    const { remoteAddress = 'unknown', remotePort = 0 } = this.head.socket;
    return `${remoteAddress}:${remotePort}`;
  }

  #isOpen(): boolean {
    return !this.#hasEnded && !this.head.stream.isClosed;
  }

  #fail(status: CallStatus): void {
    this.#hasEnded = true;
    this.#next.sendStatus(libraryStatus(status));
  }

  /** The library has sent a status, or the stream has closed. */
  #ended(): void {
    this.#hasEnded = true;
    const { stream } = this.head;
    // The rest of the request is of no interest (RFC 9113 §8.1). Node first sends the trailers.
    if (!stream.hasReceivedEnd) setImmediate(() => stream.reset(ERROR.NO_ERROR));
  }
}
