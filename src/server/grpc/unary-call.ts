// A call of one of dtm's methods on its stream: one message in, and one message or a status out. It
// answers as the gRPC library does, which would take several times the CPU time.
// Invariant: `serve` runs at most once, and only for a whole request whose call has not ended.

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
import { type CallStatus, sendStatus } from './status.ts';
import { Transfer, type TransferHost } from './transfer.ts';

export interface UnaryMethod {
  readonly path: string;
  readonly priority: Priority | undefined;
  readonly messageBytesMax: number;
}

const HEAD: Headers = {
  ':status': '200',
  'content-type': 'application/grpc+proto',
  'grpc-accept-encoding': 'identity,deflate,gzip',
  'grpc-encoding': 'identity',
};
const OK: Headers = { 'grpc-status': '0', 'grpc-message': 'OK' };
const COMPRESSED = 1;

const TIMEOUT = /(\d{1,8})\s*([HMSmun])/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
const TIMER_MS_MAX = 2 ** 31 - 1;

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

  /** `serve` may run at once. */
  begin(): void {
    const timeout = this.#headers['grpc-timeout'];
    const [, count, unit = ''] = timeout === undefined ? [] : (TIMEOUT.exec(timeout) ?? []);
    if (timeout !== undefined && count === undefined) {
      this.#end(Status.INTERNAL, `Invalid grpc-timeout value "${timeout}"`);
    } else if (count !== undefined) {
      this.#deadline = setTimeout(
        () => this.#end(Status.DEADLINE_EXCEEDED, 'Deadline exceeded'),
        Math.min(TIMER_MS_MAX, Math.floor(Number(count) * (UNIT_MS[unit] ?? 0))),
      );
    }
    this.#stream.read(this);
  }

  /** Like `fail`, it does nothing if the call has ended. */
  succeed(message: Uint8Array): void {
    clearTimeout(this.#deadline);
    this.#stream.respond(HEAD);
    sendMessage(this.#stream, message, OK);
    this.#transfer.answered(message.length);
  }

  fail(status: CallStatus): void {
    sendStatus(this.#stream, status);
  }

  data(bytes: Buffer): void {
    if (!this.#transfer.received(bytes.length)) return;
    const received = this.#received;
    received.append(bytes);
    if (received.length < MESSAGE_PREFIX_BYTES) return;
    const { path, messageBytesMax } = this.#method;
    const length = received.bytes.readUInt32BE(1);
    if (length > messageBytesMax) {
      const text = `Received message larger than max (${length} vs ${messageBytesMax})`;
      this.#end(Status.RESOURCE_EXHAUSTED, text);
    } else if (received.bytes[0] === COMPRESSED && this.#hasEncoding()) {
      // A decompression bomb would occupy the threads that write to disk.
      this.#end(Status.UNIMPLEMENTED, 'compression is not supported: send messages uncompressed');
    } else if (received.length > MESSAGE_PREFIX_BYTES + length) {
      this.#end(Status.UNIMPLEMENTED, `Received a second request message for ${path}`);
    }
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

  #hasEncoding(): boolean {
    return (this.#headers['grpc-encoding'] ?? 'identity') !== 'identity';
  }

  #end(code: Status, message: string): void {
    this.fail({ code, message });
  }
}
