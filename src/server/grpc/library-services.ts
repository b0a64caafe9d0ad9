// The server of the gRPC library, grpc-js. It always serves health, reflection and unknown methods.
// With `api.stack: libraries` it also replaces our own HTTP/2 stack, and serves dtm's methods.

import assert from 'node:assert';
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  type handleUnaryCall,
  type Metadata,
  Server,
  type ServerInterceptor,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { type Headers, Http2Stream } from '../http2/index.ts';
import type { Permit } from '../listener/access-control.ts';
import type { DtmService } from './dtm-service.ts';
import { LibraryCall } from './library-call.ts';
import { connectionInjector, handToLibrary } from './library-patches.ts';
import { LibrarySession, NodeStream } from './library-session.ts';
import { LibraryStream } from './library-stream.ts';
import type { CallHead } from './protocol.ts';
import type { LoadedService } from './protos.ts';
import { timeoutMsOf } from './request-checks.ts';
import { libraryStatus, libraryTrailers } from './status.ts';
import type { CallSession, CallSessionDeps } from './transport.ts';

export interface LibraryService {
  readonly service: LoadedService;
  readonly implementation: UntypedServiceImplementation;
}

/** The size limit of health and reflection requests, which contain only a name. */
const SHORT_BYTES_MAX = 4_096;
/**
 * Node's own header limits, beyond which it resets a stream. They are above ours, so that a request
 * over our limits gets a gRPC status instead.
 */
const NODE_HEADERS_MAX = 2_048;
const NODE_HEADER_BYTES_MIN = 128 * 1024;

/** The grpc-js server, to which authorized calls are handed. */
export class LibraryServices {
  readonly #server: Server;
  readonly #dtm: DtmService;
  /**
   * Maps metadata to its call, because the library gives a handler nothing else to identify it by.
   */
  readonly #calls = new WeakMap<Metadata, LibraryCall>();
  #inject: ((connection: Duplex) => ServerHttp2Session) | undefined;

  constructor(dtm: DtmService, others: readonly LibraryService[], messageBytesMax: number) {
    this.#dtm = dtm;
    this.#server = new Server({
      'grpc.max_receive_message_length': messageBytesMax,
      'grpc.enable_channelz': 0,
    });
    for (const { service, implementation } of others) {
      this.#server.addService(withShortRequests(service.definition), implementation);
    }
    // Messages pass as bytes, because their fields are counted before they are decoded.
    const same = (bytes: Buffer): Buffer => bytes;
    for (const path of dtm.paths) this.#server.register(path, this.#serveDtm, same, same, 'unary');
  }

  /** All connections must have the same limits. */
  openSession(socket: Socket, deps: CallSessionDeps): CallSession {
    this.#inject ??= connectionInjector(this.#server, {
      maxHeaderListPairs: NODE_HEADERS_MAX,
      settings: {
        maxConcurrentStreams: deps.streamsMax,
        maxHeaderListSize: Math.max(NODE_HEADER_BYTES_MIN, 2 * deps.headerBytesMax),
      },
    });
    return new LibrarySession(socket, deps, this.#inject);
  }

  /** `head` has passed `checkHeaders`, and its stream is open. */
  serve(head: CallHead, permit: Permit): void {
    const duplex = duplexOf(head);
    const started: LibraryCall[] = [];
    const intercept: ServerInterceptor = ({ path, requestStream: isStreaming }, next) => {
      const method = { priority: this.#dtm.priorityOf(path), isStreaming };
      const call: LibraryCall = new LibraryCall(
        next,
        { head, permit, duplex },
        method,
        (metadata) => this.#calls.set(metadata, call),
      );
      started.push(call);
      return call;
    };
    handToLibrary(this.#server, intercept, duplex, headersForLibrary(head.headers));
    const [call] = started;
    if (call !== undefined) call.begin();
    // An unknown method. Node's stream closes by itself, when the status has been sent.
    else if (duplex instanceof LibraryStream) duplex.destroy();
  }

  close(): void {
    this.#server.forceShutdown();
  }

  readonly #serveDtm: handleUnaryCall<Buffer, Buffer> = (served, respond) => {
    const { metadata, request } = served;
    const call = this.#calls.get(metadata);
    assert(call !== undefined, 'a call has bypassed its interceptor');
    this.#dtm.serveMessage(call.head, call.permit, request, {
      get isGone(): boolean {
        return served.cancelled;
      },
      succeed: (message, trailers) => respond(null, message, libraryTrailers(trailers)),
      fail: (status) => respond(libraryStatus(status)),
    });
  };
}

/**
 * Passes only the headers that control a call. The library would parse all metadata, which HPACK
 * can expand from a few bytes to kilobytes, and would log invalid values, tokens included. Without
 * `grpc-encoding` it decompresses nothing.
 */
function headersForLibrary(headers: Headers): Headers {
  // The library's own arithmetic overflows with long timeouts.
  const timeoutMs = timeoutMsOf(headers);
  const timeout = timeoutMs === undefined ? {} : { 'grpc-timeout': `${timeoutMs}m` };
  return { ':path': headers[':path'], 'content-type': 'application/grpc', ...timeout };
}

function duplexOf({ stream, socket }: CallHead): Duplex {
  if (stream instanceof NodeStream) return stream.raw;
  assert(stream instanceof Http2Stream, 'a stream of an unknown transport');
  return new LibraryStream(stream, socket);
}

function withShortRequests(definition: ServiceDefinition): ServiceDefinition {
  return Object.fromEntries(
    Object.entries(definition).map(([name, method]) => {
      const requestDeserialize = (bytes: Buffer): unknown => {
        if (bytes.length <= SHORT_BYTES_MAX) return method.requestDeserialize(bytes) as unknown;
        throw new Error(`a request must be at most ${SHORT_BYTES_MAX} bytes, got ${bytes.length}`);
      };
      return [name, { ...method, requestDeserialize }];
    }),
  );
}
