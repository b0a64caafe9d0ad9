// Callers that trust the CA of the tests, and raw services with TLS or without.

import { constants } from 'node:crypto';
import { createServer, type LookupFunction, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { onTestFinished } from 'vitest';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  HttpCaller,
  JsonRpcCaller,
  type ParticipantsConfig,
} from '../../src/server/participants/index.ts';
import { pemOf, served, trustingThread } from './guarded-callers.ts';
import { OPEN_EGRESS } from './open-egress.ts';
import { realClock, seededRandom } from './scheduler-clock.ts';

export const IDENTITY = { cert: pemOf('server.pem'), key: pemOf('server-key.pem') };
export const SCHEMES = ['http', 'https'] as const;

const lookup: LookupFunction = (_name, _options, done) =>
  setImmediate(done, null, [{ address: '127.0.0.1', family: 4 }]);

/** They end with the test. `prelude` runs first in each thread for TLS. */
export async function secureCallers(over: Partial<ParticipantsConfig> = {}, prelude = '') {
  const caught: unknown[] = [];
  const ports = {
    clock: realClock,
    random: seededRandom(1),
    egress: OPEN_EGRESS,
    lookup,
    tlsThreadFile: await trustingThread(prelude),
    onDuplicateResponse: (target: string, gid: string | undefined) =>
      void caught.push({ target, gid }),
  };
  const longTimeouts = { connectTimeoutMs: 30_000, sendDelayMsMax: 30_000 };
  const config = { ...DEFAULT_PARTICIPANTS_CONFIG, ...longTimeouts, ...over };
  const http = new HttpCaller(ports, config);
  const grpc = new GrpcCaller(ports, config);
  onTestFinished(() => http.close());
  onTestFinished(() => grpc.close());
  return { http, grpc, jsonRpc: new JsonRpcCaller(http, ports.random), caught };
}

/** `answer` gets the target of each request. */
export async function rawService(
  scheme: (typeof SCHEMES)[number],
  answer: (socket: Socket, path: string, query: string) => unknown,
) {
  const serve = (socket: Socket): void => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      const [, path, query = ''] = /^(?:GET|POST) ([^ ?]*)(\S*)/.exec(bytes.toString()) ?? [];
      if (path !== undefined) answer(socket, path, query);
    });
  };
  // No session is resumed, so that each handshake checks the certificate.
  const secure = { ...IDENTITY, secureOptions: constants.SSL_OP_NO_TICKET };
  const server = scheme === 'http' ? createServer(serve) : createTlsServer(secure, serve);
  const { port, connections } = await served(server);
  return { origin: `${scheme}://localhost:${port}`, port, connections };
}

export function response(status: number, body = '', headers = ''): string {
  return `HTTP/1.1 ${status} X\r\n${headers}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}
