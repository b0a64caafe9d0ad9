// Serves one unary call of a dtm method directly on its HTTP/2 stream: one message in, and one
// message or a status out. It responds as @grpc/grpc-js does, which would take several times the
// CPU time.
//
// Invariant: `serve` runs at most once, and only for a complete request whose call has not ended.

import { status as Status } from '@grpc/grpc-js';
import type { Priority } from '../../base/priority.ts';
import {
  ByteBuffer,
  type Headers,
  type Http2Stream,
  MESSAGE_PREFIX_BYTES,
  type StreamReader,
  sendMessage,
} from '../http2/index.ts';
import { checkFlag, secondMessageError, timeoutMsOf } from './request-checks.ts';
import { ACCEPTED_ENCODINGS, type CallStatus, sendStatus, type Trailers } from './status.ts';
import { Transfer, type TransferHost } from './transfer.ts';

export interface UnaryMethod {
  readonly path: string;
  readonly priority: Priority | undefined;
  /** The priority of a message of this length, if that can be lower. */
  readonly priorityOfLength?: ((bytes: number) => Priority) | undefined;
  readonly messageBytesMax: number;
}

const RESPONSE_HEADERS: Headers = {
  ':status': '200',
  'content-type': 'application/grpc+proto',
  'grpc-accept-encoding': ACCEPTED_ENCODINGS,
  'grpc-encoding': 'identity',
};
const OK: Headers = { 'grpc-status': '0', 'grpc-message': 'OK' };

export class UnaryCall implements StreamReader {
  readonly #stream: Http2Stream;
  readonly #headers: Headers;
  readonly #method: UnaryMethod;
  readonly #transfer: Transfer;
  readonly #serve: (call: UnaryCall, message: Buffer) => void;
  readonly #received = new ByteBuffer();
  #deadline: NodeJS.Timeout | undefined;

  constructor(
    { stream, headers }: { readonly stream: Http2Stream; readonly headers: Headers },
    host: TransferHost,
    method: UnaryMethod,
    serve: (call: UnaryCall, message: Buffer) => void,
  ) {
    this.#stream = stream;
    this.#headers = headers;
    this.#method = method;
    this.#serve = serve;
    this.#transfer = new Transfer(stream, host, method.priority, false);
  }

  get isGone(): boolean {
    return this.#stream.isClosed;
  }

  /** `serve` may run at once. The headers have passed `checkHeaders`. */
  begin(): void {
    const timeoutMs = timeoutMsOf(this.#headers);
    if (timeoutMs !== undefined) {
      const expired = (): void => this.#end(Status.DEADLINE_EXCEEDED, 'Deadline exceeded');
      this.#deadline = setTimeout(expired, timeoutMs);
    }
    this.#stream.read(this);
  }

  /** Like `fail`, it does nothing if the call has ended. */
  succeed(message: Uint8Array, trailers?: Trailers): void {
    clearTimeout(this.#deadline);
    this.#stream.respond(RESPONSE_HEADERS);
    sendMessage(this.#stream, message, trailers === undefined ? OK : { ...OK, ...trailers });
    this.#transfer.responded(message.length);
  }

  fail(status: CallStatus): void {
    sendStatus(this.#stream, status);
  }

  data(bytes: Buffer): void {
    const received = this.#received;
    received.append(bytes);
    const { path, messageBytesMax, priorityOfLength } = this.#method;
    const hasPrefix = received.length >= MESSAGE_PREFIX_BYTES;
    const length = hasPrefix ? received.bytes.readUInt32BE(1) : 0;
    if (!this.#transfer.received(bytes.length, priorityOfLength?.(length)) || !hasPrefix) return;
    const problem = checkFlag(received.bytes[0] ?? 0, this.#headers);
    if (problem !== undefined) this.fail(problem);
    else if (length > messageBytesMax) {
      const text = `Received message larger than max (${length} vs ${messageBytesMax})`;
      this.#end(Status.RESOURCE_EXHAUSTED, text);
    } else if (received.length > MESSAGE_PREFIX_BYTES + length) this.fail(secondMessageError(path));
  }

  end(): void {
    this.#transfer.arrived();
    const bytes = this.#received.take();
    const length = bytes.length - MESSAGE_PREFIX_BYTES;
    if (length >= 0 && length === bytes.readUInt32BE(1)) {
      this.#serve(this, bytes.subarray(MESSAGE_PREFIX_BYTES));
    } else this.#end(Status.UNIMPLEMENTED, `Received no request message for ${this.#method.path}`);
  }

  closed(): void {
    clearTimeout(this.#deadline);
    this.#transfer.closed();
  }

  #end(code: Status, message: string): void {
    this.fail({ code, message });
  }
}
