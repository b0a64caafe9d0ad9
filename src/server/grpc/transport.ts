// What the gRPC port needs of HTTP/2. server/http2 implements it, and so does node:http2 under
// grpc-js (library-session.ts). Request limits and access control use only this interface, so they
// are the same for both implementations.

import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import type { Headers } from '../http2/index.ts';

export interface CallStream {
  readonly isClosed: boolean;
  /** The client has sent everything. */
  readonly hasReceivedEnd: boolean;
  /** A part of the response waits for the client's flow control. */
  readonly hasData: boolean;
  /** Ends with `trailers`, which may be the whole response. Does nothing if it has ended. */
  end(bytes: undefined, trailers: Headers): void;
  reset(code: number): void;
}

export interface CallSession {
  readonly isClosed: boolean;
  pause(): void;
  resume(): void;
  /** Announces a higher limit of concurrent streams. */
  allowStreams(count: number): void;
  ping(acknowledged: () => void): void;
  /** Announces a GOAWAY, and sends the final one after a round trip or `waitMsMax` (RFC 9113 §6.8). */
  closeGracefully(waitMsMax: number): void;
  destroy(): void;
}

export interface CallSessionDeps {
  readonly clock: Clock;
  readonly streamsMax: number;
  readonly headersMax: number;
  readonly headerBytesMax: number;
  readonly opened: (stream: CallStream, headers: Headers) => void;
  /** Instead of `opened`, for headers beyond the limits. It must end the stream. */
  readonly oversized: (stream: CallStream) => void;
  readonly streamClosed: (stream: CallStream) => void;
  readonly closed: () => void;
}

export type OpenSession = (socket: Socket, deps: CallSessionDeps) => CallSession;
