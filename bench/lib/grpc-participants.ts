// Participants for load over gRPC: answer every branch call with OK and an empty message at once, as
// cheaply as Node can.
//
// Run as its own process: prints "listening PORT", serves until its standard input closes.

import { type AddressInfo, createServer } from 'node:net';
import { type Http2Stream, ServerSession } from '../../src/server/http2/index.ts';
import { SESSION_PARTS } from './grpc-session.ts';

/** The five bytes before every message of gRPC; the message has none. */
const EMPTY = Buffer.alloc(5);
const HEAD = { ':status': '200', 'content-type': 'application/grpc' };
const OK = { 'grpc-status': '0' };

const ignore = (): void => undefined;

function opened(stream: Http2Stream): void {
  const end = (): void => {
    stream.respond(HEAD);
    stream.end(EMPTY, OK);
  };
  if (!stream.isClosed) stream.read({ data: ignore, end, closed: ignore });
}

const parts = { ...SESSION_PARTS, streamsMax: 10_000, opened, streamClosed: ignore };
const server = createServer({ noDelay: true }, (socket) => new ServerSession(socket, parts));
server.listen(0, '127.0.0.1', () => {
  console.log(`listening ${(server.address() as AddressInfo).port}`);
});
process.stdin.resume().on('end', () => process.exit(0));
