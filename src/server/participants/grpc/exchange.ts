// One gRPC call on one HTTP/2 stream. Only the status matters: messages are counted, not decoded.
// Invariant: `ended` is called once, or never after `cancel`. The stream is closed in either case.

import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2';
import { percentDecoded } from '../../../base/parse.ts';
import {
  deniesSuccess,
  RECEIPT_HEADER,
  receiptIn,
  VERDICT_HEADER,
} from '../../../engine/transaction/index.ts';
import { answered } from '../call-error.ts';

export type GrpcResult =
  | { readonly kind: 'status'; readonly code: number; readonly message: string }
  /** The response is not valid gRPC. `how` continues a sentence after the method's name. */
  | { readonly kind: 'unusable'; readonly how: string; readonly errorKind?: string }
  /** The service guarantees that it has not processed the request. */
  | { readonly kind: 'refused' }
  /** The request was delayed in this node, and never left it. */
  | { readonly kind: 'unsent' }
  | { readonly kind: 'interrupted'; readonly why: string };

export interface ExchangeOwner {
  readonly responseBytesMax: number;
  /** Why the connection broke, if it did. */
  readonly problem: string | undefined;
  headArrived(): void;
  contentArrived(bytes: number): void;
  /** Whether the service guarantees that it has not processed the request of a closed stream. */
  hasRefused(stream: ClientHttp2Stream): boolean;
  streamClosed(exchange: GrpcExchange): void;
}

/** Before each message: whether it is compressed, and its length in four bytes. */
const MESSAGE_PREFIX_BYTES = 5;
const OK = 0;
/** The code for a non-numeric status. */
const UNKNOWN = 2;
const HTTP_OK = 200;
const GATEWAY_STATUSES = [502, 503, 504];

export class GrpcExchange {
  /** The barrier calls that the service says it has recorded. */
  receipt: string | undefined;
  isSuccessDenied = false;
  readonly #stream: ClientHttp2Stream;
  readonly #owner: ExchangeOwner;
  #ended: ((result: GrpcResult) => void) | undefined;
  #httpStatus = 0;
  #receivedBytes = 0;
  /** The length in the response's message prefix. */
  #messageBytes = 0;
  /** The headers or trailers that end the response. A gRPC status counts only there. */
  #last: IncomingHttpHeaders | undefined;
  #error: Error | undefined;

  constructor(
    stream: ClientHttp2Stream,
    message: Uint8Array,
    owner: ExchangeOwner,
    ended: (result: GrpcResult) => void,
  ) {
    this.#stream = stream;
    this.#owner = owner;
    this.#ended = ended;
    stream.on('response', (headers, flags) => this.#head(headers, flags));
    stream.on('data', (chunk: Buffer) => this.#data(chunk));
    stream.on('trailers', (trailers: IncomingHttpHeaders) => {
      this.#last = trailers;
    });
    stream.on('error', (error: Error) => {
      this.#error = error;
    });
    // A service may respond before it has read the whole request. That keeps the stream open, and
    // if the service closes it, Node still waits for the rest of the request to be written.
    stream.on('end', () => {
      if (stream.closed) stream.destroy();
      else if (!stream.destroyed) this.#finish();
    });
    stream.on('close', () => this.#finish());
    const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + message.length);
    bytes.writeUInt32BE(message.length, bytes.writeUInt8(0));
    bytes.set(message, MESSAGE_PREFIX_BYTES);
    stream.end(bytes);
  }

  /** Resets the stream without calling `ended`. */
  cancel(): void {
    if (this.#ended === undefined) return;
    this.#ended = undefined;
    if (!this.#stream.closed && !this.#stream.destroyed)
      this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#owner.streamClosed(this);
  }

  /** Ends the call with what has arrived. */
  connectionClosed(): void {
    this.#finish();
  }

  #head(headers: IncomingHttpHeaders, flags: number): void {
    if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) this.#last = headers;
    this.#owner.headArrived();
    this.#httpStatus = Number(headers[':status']);
    this.receipt = receiptIn(headers[RECEIPT_HEADER]);
    this.isSuccessDenied = deniesSuccess(headers[VERDICT_HEADER]);
    const type = headers['content-type'];
    // Abort if this is not gRPC, such as a gateway's error page: it says nothing about the outcome.
    if (type === undefined ? this.#httpStatus !== HTTP_OK : !/^application\/grpc/i.test(type)) {
      this.#finish(this.#noGrpc());
    } else this.#checkSize();
  }

  #data(chunk: Buffer): void {
    this.#owner.contentArrived(chunk.length);
    const count = Math.min(chunk.length, MESSAGE_PREFIX_BYTES - this.#receivedBytes);
    for (let at = 0; at < count; at += 1) {
      const isLength = this.#receivedBytes + at > 0;
      if (isLength) this.#messageBytes = this.#messageBytes * 256 + (chunk[at] ?? 0);
    }
    this.#receivedBytes += chunk.length;
    // Node may report the first data before the headers.
    if (this.#httpStatus !== 0) this.#checkSize();
  }

  #checkSize(): void {
    const { responseBytesMax } = this.#owner;
    const bytes = Math.max(this.#receivedBytes - MESSAGE_PREFIX_BYTES, this.#messageBytes);
    if (bytes <= responseBytesMax) return;
    this.#finish({ kind: 'unusable', how: `answered more than ${responseBytesMax} bytes` });
  }

  #finish(problem?: GrpcResult): void {
    const ended = this.#ended;
    if (ended === undefined) return;
    const result = problem ?? (this.#last && this.#statusOf(this.#last)) ?? this.#withoutStatus();
    this.cancel();
    ended(result);
  }

  #statusOf(headers: IncomingHttpHeaders): GrpcResult | undefined {
    const { 'grpc-status': text, 'grpc-message': message = '' } = headers;
    if (typeof text !== 'string') return undefined;
    const code = /^\d{1,9}$/.test(text) ? Number(text) : UNKNOWN;
    if (code !== OK) return { kind: 'status', code, message: percentDecoded(String(message)) };
    const isComplete = this.#receivedBytes >= MESSAGE_PREFIX_BYTES + this.#messageBytes;
    return isComplete && this.#httpStatus === HTTP_OK
      ? { kind: 'status', code, message: '' }
      : { kind: 'unusable', how: 'answered OK without a message' };
  }

  #withoutStatus(): GrpcResult {
    if (this.#httpStatus !== 0 && this.#httpStatus !== HTTP_OK) return this.#noGrpc();
    if (this.#httpStatus === 0 && this.#owner.hasRefused(this.#stream)) return { kind: 'refused' };
    const why = this.#owner.problem ?? this.#error?.message;
    return { kind: 'interrupted', why: why ?? 'the service ended the call without a status' };
  }

  #noGrpc(): GrpcResult {
    const status = this.#httpStatus;
    const cause = GATEWAY_STATUSES.includes(status)
      ? '; the service behind the proxy is down or too slow'
      : '';
    const { kind: errorKind, text: how } = answered(status, ` of HTTP, and no gRPC${cause}`);
    return { kind: 'unusable', how, errorKind };
  }
}
