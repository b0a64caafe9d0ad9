// A service over HTTP, HTTPS or gRPC, as cheap as Node can. It reads no payloads.

import {
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { HttpMessages } from './http-messages.ts';

export type Result = 'success' | 'failure' | 'unavailable' | 'rateLimited';

export interface ServiceCall {
  readonly path: string;
  /** `gid`, `branch_id` or `op`. */
  readonly field: (name: string) => string;
  readonly respond: (result: Result) => void;
}

/** What it returns is called if the caller gives up, and may be called after the response too. */
export type Handler = (call: ServiceCall) => (() => void) | undefined;

const ignore = (): void => undefined;

function httpResponse(status: string, body: string): string {
  return `HTTP/1.1 ${status}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
}
const HTTP_RESPONSES: Readonly<Record<Result, string>> = {
  success: httpResponse('200 OK', '{"dtm_result":"SUCCESS"}'),
  failure: httpResponse('409 Conflict', '{"dtm_result":"FAILURE"}'),
  unavailable: httpResponse('503 Service Unavailable', '{}'),
  rateLimited: httpResponse('429 Too Many Requests\r\nretry-after: 1', '{}'),
};

function serveHttp(socket: Socket, handle: Handler): void {
  let left: (() => void) | undefined;
  const respond = (result: Result): void => void socket.write(HTTP_RESPONSES[result]);
  const requests = new HttpMessages((head) => {
    const [, path = '', search] = / ([^\s?]*)\??(\S*)/.exec(head) ?? [];
    const query = new URLSearchParams(search);
    left = handle({ path, field: (name) => query.get(name) ?? '', respond });
  });
  socket.setNoDelay().on('error', ignore);
  socket.on('data', (bytes: Buffer) => requests.read(bytes.toString('latin1')));
  socket.on('close', () => left?.());
}

const HEAD = { ':status': '200', 'content-type': 'application/grpc' };
const EMPTY_MESSAGE = Buffer.alloc(5);
const TRAILERS: Readonly<Record<Result, OutgoingHttpHeaders>> = {
  success: { 'grpc-status': '0' },
  failure: { 'grpc-status': '10', 'grpc-message': 'FAILURE' },
  unavailable: { 'grpc-status': '14' },
  rateLimited: { 'grpc-status': '8' },
};

function serveGrpc(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, handle: Handler): void {
  const respond = (result: Result): void => {
    if (stream.closed || stream.destroyed) return;
    stream.respond(HEAD, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers(TRAILERS[result]));
    stream.end(result === 'success' ? EMPTY_MESSAGE : Buffer.alloc(0));
  };
  const field = (name: string): string => String(headers[`dtm-${name}`] ?? '');
  stream.on('error', ignore).resume();
  stream.once('end', () => {
    const left = handle({ path: headers[':path'] ?? '', field, respond });
    if (left !== undefined) stream.once('close', left);
  });
}

/** Not listening yet. `tls`: for the protocol `https`. */
export function serviceServer(protocol: string, tls: TlsOptions, handle: Handler): Server {
  if (protocol === 'http') return createServer((socket) => serveHttp(socket, handle));
  if (protocol === 'https') return createTlsServer(tls, (socket) => serveHttp(socket, handle));
  // grpc-go's servers have no limit of streams by default.
  return createHttp2Server({ maxSessionMemory: 1_024 }).on('stream', (stream, headers) =>
    serveGrpc(stream, headers, handle),
  );
}
