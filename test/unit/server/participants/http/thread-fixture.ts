// Services with TLS and connections to them through a thread, which end with each test.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, LookupFunction, Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { type Dispatcher, Pool } from 'undici';
import { afterEach } from 'vitest';
import { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';

export const fixture = (name: string): string =>
  readFileSync(
    fileURLToPath(new URL(`../../../../support/fixtures/tls/${name}`, import.meta.url)),
    'latin1',
  );
export const IDENTITY = { cert: fixture('server.pem'), key: fixture('server-key.pem') };
export const lookup: LookupFunction = (_name, _options, done) =>
  done(null, [{ address: '127.0.0.1', family: 4 }]);

/** No machine is so busy that a request is late by itself. */
export const SEND_DELAY_MS_MAX = 60_000;

export const ends: (() => unknown)[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });
}

export function connections(
  trustedCas?: string,
  connectTimeoutMs = 10_000,
  threadFile = SOCKET_THREAD,
): ThreadConnections {
  const tls = new ThreadConnections({
    clock: realClock,
    connectTimeoutMs,
    sendDelayMsMax: SEND_DELAY_MS_MAX,
    threadFile,
    ...(trustedCas === undefined ? {} : { trustedCas }),
  });
  ends.push(() => tls.close());
  return tls;
}

export async function service(
  answer: Parameters<typeof createServer>[1] = (_request, response) => response.end('ok'),
): Promise<{ readonly server: Server; readonly origin: string }> {
  const server = createServer(IDENTITY, answer);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  ends.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return { server, origin: `https://localhost:${(server.address() as AddressInfo).port}` };
}

export function poolTo(origin: string, tls = connections(fixture('authority.pem'))): Pool {
  const pool = new Pool(origin, {
    connect: (options, done) => {
      const stream = tls.connect(options, lookup, () => done(null, stream.off('error', failed)));
      const failed = (error: Error) => done(error, null);
      stream.once('error', failed);
    },
    connections: 1,
    pipelining: 1,
  });
  ends.push(() => pool.destroy());
  return pool;
}

export function connectedTo(port: string, tls: ThreadConnections, find = lookup): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const stream = tls.connect({ hostname: 'localhost', port }, find, () => resolve(stream));
    stream.on('error', reject);
  });
}

export const post = (pool: Pool, body: Uint8Array): Promise<Dispatcher.ResponseData> =>
  pool.request({ path: '/', method: 'POST', body });

export async function textOf(response: Dispatcher.ResponseData): Promise<string> {
  return `${response.statusCode} ${await response.body.text()}`;
}
