// What the clients and services of a rehearsal have in common.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { ScriptedRequest } from './script.ts';

export const LOOPBACK = '127.0.0.1';
const CONNECTIONS_MAX = 256;

export interface Client {
  /** Rejects unless the answer is a success. */
  send(request: ScriptedRequest): Promise<void>;
  close(): void;
}

/**
 * It confirms only calls whose path has the rehearsal's secret. Its port is chosen by the system, so
 * a real call can reach it by accident.
 */
export interface Service {
  readonly address: string;
  /** The beginning of its URLs. */
  readonly url: string;
  close(): void;
}

export async function listenOnLoopback(
  serve: (socket: Socket) => void,
): Promise<Omit<Service, 'url'>> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('close', () => sockets.delete(socket));
    serve(socket);
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(0, LOOPBACK), 'listening');
  // A connection that cannot be accepted fails its call.
  server.on('error', () => undefined);
  return {
    address: `${LOOPBACK}:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
