// gRPC services on plain HTTP/2, which can do what no library would, and a caller for them.

import { once } from 'node:events';
import {
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2';
import type { AddressInfo, LookupFunction } from 'node:net';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  type ParticipantsConfig,
} from '../../src/server/participants/index.ts';
import { OPEN_EGRESS } from './open-egress.ts';
import { branchCall } from './scheduler-http.ts';
import { turnClock } from './turn-clock.ts';

/** What a test has started. It calls `closeAll` after each. */
export const closing: (() => unknown)[] = [];

export async function closeAll(): Promise<void> {
  for (const close of closing.splice(0).reverse()) await close();
}

export type Answer = (stream: ServerHttp2Stream, number: number) => unknown;

export const HEADERS = { ':status': 200, 'content-type': 'application/grpc' };
export const EMPTY = Buffer.alloc(5);

export function ok(stream: ServerHttp2Stream, message: Uint8Array = EMPTY): void {
  stream.respond(HEADERS, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(message);
}

/** `answer` is told how many calls there were before. */
export async function service(
  answer: Answer,
  settings: Settings = {},
  host = '127.0.0.1',
  at = 0,
  seen: (headers: IncomingHttpHeaders) => unknown = () => undefined,
) {
  const sessions: ServerHttp2Session[] = [];
  const streams: ServerHttp2Stream[] = [];
  const server = createServer({ settings });
  server.on('session', (session) => {
    sessions.push(session);
  });
  server.on('stream', (stream, headers) => {
    stream.on('error', () => undefined);
    seen(headers);
    streams.push(stream);
    answer(stream, streams.length - 1);
  });
  server.listen(at, host);
  await once(server, 'listening');
  closing.push(() => {
    for (const session of sessions) session.destroy();
    return new Promise((resolve) => server.close(resolve));
  });
  const { port } = server.address() as AddressInfo;
  return { port, sessions, streams, server };
}

export function caller(
  config: Partial<ParticipantsConfig> = {},
  addresses: readonly string[] = [],
) {
  const lookup: LookupFunction = (_name, _options, done) =>
    setImmediate(() =>
      done(
        null,
        addresses.map((address) => ({ address, family: 4 })),
      ),
    );
  const made = new GrpcCaller(
    { clock: turnClock, egress: OPEN_EGRESS, lookup },
    { ...DEFAULT_PARTICIPANTS_CONFIG, ...config },
  );
  closing.push(() => made.close());
  return made;
}

export const callTo = (
  port: number,
  over: Parameters<typeof branchCall>[1] = {},
  host = '127.0.0.1',
) => branchCall(`${host}:${port}/busi.Busi/TransIn`, { protocol: 'grpc', ...over });
