// Every use of grpc-js's private members: the file to check on an upgrade.
// The library has no option for any of these. Each has a test that fails if it stops working.

import assert from 'node:assert';
import type { Http2Server, ServerHttp2Session, ServerOptions } from 'node:http2';
import type { Duplex } from 'node:stream';
import { type Server, ServerCredentials, type ServerInterceptor } from '@grpc/grpc-js';
import type { Headers } from '../http2/index.ts';

interface Internals {
  readonly commonServerOptions: ServerOptions;
  readonly http2Servers: ReadonlyMap<Http2Server, unknown>;
  _streamHandler(
    interceptors: readonly ServerInterceptor[],
    stream: Duplex,
    headers: Headers,
  ): void;
}

/** Starts a call. `interceptor` runs before this returns, unless the method is unknown. */
export function handToLibrary(
  server: Server,
  interceptor: ServerInterceptor,
  stream: Duplex,
  headers: Headers,
): void {
  (server as unknown as Internals)._streamHandler([interceptor], stream, headers);
}

/**
 * Returns a function that gives a connection to the library's HTTP/2 server. That server's stream
 * listener is removed, so that a call starts only by `handToLibrary`, after it is authorized.
 */
export function connectionInjector(
  server: Server,
  options: ServerOptions,
): (connection: Duplex) => ServerHttp2Session {
  const { commonServerOptions, http2Servers } = server as unknown as Internals;
  Object.assign(commonServerOptions, options);
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const [http2] = http2Servers.keys();
  assert(http2?.listenerCount('stream') === 1, 'the gRPC library starts calls in an unknown way');
  http2.removeAllListeners('stream');
  return (connection) => {
    const sessions: ServerHttp2Session[] = [];
    http2.once('session', (session) => sessions.push(session));
    injector.injectConnection(connection);
    assert(sessions[0] !== undefined, 'the gRPC library has opened no session');
    return sessions[0];
  };
}
