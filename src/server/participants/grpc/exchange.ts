// One gRPC call on one HTTP/2 stream. Only the status matters: messages are counted, not decoded.
// Invariant: `ended` is called once, or never after `cancel`. The stream is closed in either case.

import { percentDecoded } from '../../../base/parse.ts';
import {
  deniesSuccess,
  RECEIPT_HEADER,
  receiptIn,
  VERDICT_HEADER,
} from '../../../engine/transaction/index.ts';
import {
  type ClientSession,
  ERROR,
  type Headers,
  type Http2Stream,
  MESSAGE_PREFIX_BYTES,
  type StreamReader,
  sendMessage,
} from '../../http2/index.ts';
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
  headArrived(): void;
  contentArrived(bytes: number): void;
}

const OK = 0;
/** The code for a non-numeric status. */
const UNKNOWN = 2;
const HTTP_OK = 200;
const GATEWAY_STATUSES = [502, 503, 504];

export class GrpcExchange implements StreamReader {
  /** The barrier calls that the service says it has recorded. */
  receipt: string | undefined;
  isSuccessDenied = false;
  readonly #stream: Http2Stream;
  readonly #owner: ExchangeOwner;
  #ended: ((result: GrpcResult) => void) | undefined;
  #httpStatus = 0;
  #receivedBytes = 0;
  /** The length in the response's message prefix. */
  #messageBytes = 0;
  #result: GrpcResult | undefined;

  /** @throws if the headers are too long. */
  constructor(
    session: ClientSession,
    headers: readonly Headers[],
    message: Uint8Array,
    owner: ExchangeOwner,
    ended: (result: GrpcResult) => void,
  ) {
    this.#owner = owner;
    this.#ended = ended;
    this.#stream = session.request(headers, this);
    sendMessage(this.#stream, message);
  }

  /** Resets the stream without calling `ended`. */
  cancel(): void {
    this.#ended = undefined;
    this.#stream.reset(ERROR.CANCEL);
  }

  head(headers: Headers): void {
    this.#owner.headArrived();
    this.#httpStatus = Number(headers[':status']);
    this.receipt = receiptIn(headers[RECEIPT_HEADER]);
    this.isSuccessDenied = deniesSuccess(headers[VERDICT_HEADER]);
    const type = headers['content-type'];
    // Abort if this is not gRPC, such as a gateway's error page: it says nothing about the outcome.
    if (type === undefined ? this.#httpStatus !== HTTP_OK : !/^application\/grpc/i.test(type)) {
      this.#abort(this.#noGrpc());
    }
  }

  data(chunk: Buffer): void {
    this.#owner.contentArrived(chunk.length);
    const count = Math.min(chunk.length, MESSAGE_PREFIX_BYTES - this.#receivedBytes);
    for (let at = 0; at < count; at += 1) {
      const isLength = this.#receivedBytes + at > 0;
      if (isLength) this.#messageBytes = this.#messageBytes * 256 + (chunk[at] ?? 0);
    }
    this.#receivedBytes += chunk.length;
    const { responseBytesMax } = this.#owner;
    const bytes = Math.max(this.#receivedBytes - MESSAGE_PREFIX_BYTES, this.#messageBytes);
    if (bytes <= responseBytesMax) return;
    this.#abort({ kind: 'unusable', how: `answered more than ${responseBytesMax} bytes` });
  }

  /** Reads the gRPC status, which counts only in the headers or trailers that end the response. */
  end(last: Headers | undefined): void {
    this.#result = last && this.#statusOf(last);
    // A service may respond before it has read the whole request.
    if (this.#stream.hasData) this.#stream.reset(ERROR.CANCEL);
  }

  closed(): void {
    const ended = this.#ended;
    this.#ended = undefined;
    ended?.(this.#result ?? this.#withoutStatus());
  }

  #abort(result: GrpcResult): void {
    this.#result = result;
    this.#stream.reset(ERROR.CANCEL);
  }

  #statusOf(headers: Headers): GrpcResult | undefined {
    const { 'grpc-status': text, 'grpc-message': message } = headers;
    if (text === undefined) return undefined;
    const code = /^\d{1,9}$/.test(text) ? Number(text) : UNKNOWN;
    if (code !== OK) return { kind: 'status', code, message: percentDecoded(message ?? '') };
    const isComplete = this.#receivedBytes >= MESSAGE_PREFIX_BYTES + this.#messageBytes;
    return isComplete && this.#httpStatus === HTTP_OK
      ? { kind: 'status', code, message: '' }
      : { kind: 'unusable', how: 'answered OK without a message' };
  }

  #withoutStatus(): GrpcResult {
    if (this.#httpStatus !== 0 && this.#httpStatus !== HTTP_OK) return this.#noGrpc();
    const { isRefused, hasReceivedEnd, problem } = this.#stream;
    if (isRefused) return { kind: 'refused' };
    const why = hasReceivedEnd ? undefined : problem;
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
