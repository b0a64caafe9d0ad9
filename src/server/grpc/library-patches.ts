// Every use of grpc-js's private members, and every patch of it: the file to check on an upgrade.
// The library has no option for any of these. Each has a test that fails if it stops working.

import assert from 'node:assert';
import { Metadata, type Server, type ServerInterceptingCallInterface } from '@grpc/grpc-js';
import type { Headers } from '../http2/index.ts';
import { LibraryStream } from './library-stream.ts';
import { boundedMetadata } from './metadata-limit.ts';

const readMetadata = Metadata.fromHttp2Headers.bind(Metadata);

/** For the whole process. Idempotent. */
export function limitMetadata(): void {
  Metadata.fromHttp2Headers = (headers) => readMetadata(boundedMetadata(headers));
}

interface StreamHandler {
  _streamHandler(interceptors: readonly never[], stream: LibraryStream, headers: Headers): void;
}

/** As if the call had arrived on a connection of the library's own. */
export function handToLibrary(server: Server, stream: LibraryStream, headers: Headers): void {
  (server as unknown as StreamHandler)._streamHandler([], stream, headers);
}

/** `call`: as the first interceptor gets it. */
export function streamOfInterceptedCall(call: ServerInterceptingCallInterface): LibraryStream {
  const { stream } = call as unknown as { readonly stream?: unknown };
  assert(stream instanceof LibraryStream, 'the gRPC library keeps no stream in a call');
  return stream;
}
