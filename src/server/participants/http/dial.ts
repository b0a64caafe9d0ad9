// Opens the socket of an HTTP connection to a service: in plaintext on this thread, and with TLS in
// a worker thread.

import { connect, type LookupFunction, type Socket } from 'node:net';
import { errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import { isSelfConnect } from '../../../base/ip.ts';
import type { Clock } from '../../../base/ports.ts';
import { type Credentials, TCP_KEEP_ALIVE_MS } from '../../threads/index.ts';
import type { PacedReading } from '../paced-reading.ts';
import type { ThreadConnections } from './thread-connections.ts';

export interface DialDeps {
  readonly clock: Clock;
  readonly reading: PacedReading;
  readonly threads: ThreadConnections;
  /** With a proxy, `lookup` resolves the proxy's name. */
  readonly proxy?: HttpProxy | undefined;
  readonly lookup: LookupFunction;
  readonly tls?: Credentials | undefined;
}

/** The result calls `connected` later, unless the socket fails. */
export function dialerOf(
  origin: string,
  deps: DialDeps,
  timeoutMs: number,
): (connected: () => void) => Socket {
  const { reading, threads, proxy, lookup, tls } = deps;
  const url = new URL(origin);
  const hostname = url.hostname.replace(/^\[(.*)\]$/, '$1');
  const to = proxy ?? { host: hostname, port: Number(url.port || 80) };
  const secure = { hostname, port: url.port, target: origin, proxy, tls };
  return (connected) => {
    // The cast is safe: undici uses only a stream's methods, and `ref` and `unref`.
    const socket =
      url.protocol === 'https:'
        ? (threads.connect(secure, lookup, connected) as unknown as Socket)
        : dialPlain(to, deps, timeoutMs, connected);
    reading.pace(socket, origin);
    return socket;
  };
}

function dialPlain(
  { host, port }: { readonly host: string; readonly port: number },
  { clock, lookup }: DialDeps,
  timeoutMs: number,
  connected: () => void,
): Socket {
  const keepAlive = { keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS };
  const socket = connect({ host, port, lookup, noDelay: true, ...keepAlive });
  const timedOut = (): void => {
    if (!socket.connecting) return;
    const attempted = `attempted address: ${host}:${port}, timeout: ${timeoutMs}ms`;
    socket.destroy(new errors.ConnectTimeoutError(`Connect Timeout Error (${attempted})`));
  };
  // After an event loop stall the connection may be up already, so let the socket report first.
  const cancelTimeout = clock.after(timeoutMs, () => clock.defer(timedOut));
  socket.once('close', cancelTimeout);
  return socket.once('connect', () => {
    cancelTimeout();
    if (!isSelfConnect(socket)) {
      connected();
      return;
    }
    socket.resetAndDestroy();
    socket.emit(
      'error',
      Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }),
    );
  });
}
