// The optional port for probes and metrics: plain HTTP without credentials, whatever the API
// requires.
//
// Invariants: nothing else is served here. A connection carries one request. At the connection
// limit, the client address with the most connections loses its oldest to a new one, so that idle
// connections cannot make a probe fail.

import type { Socket } from 'node:net';
import Fastify, { type FastifyInstance } from 'fastify';
import { Connections } from '../listener/listening.ts';
import { type OperatorRoutesOptions, registerMonitoringRoutes } from './operator-routes.ts';

const CONNECTIONS_MAX = 32;
const TIMEOUT_MS = 10_000;

export type MonitoringServer = Pick<FastifyInstance, 'listen' | 'close'>;

export function createMonitoringServer(options: OperatorRoutesOptions): MonitoringServer {
  const app = Fastify({
    forceCloseConnections: true,
    connectionTimeout: TIMEOUT_MS,
    requestTimeout: TIMEOUT_MS,
  });
  const connections = new Connections({
    connectionsMax: CONNECTIONS_MAX,
    sendTimeoutMs: TIMEOUT_MS,
  });
  app.server.on('connection', (socket: Socket) => connections.accept(socket));
  // Enforces one request per connection. Node's maxRequestsPerSocket ignores HTTP/1.0, where a
  // packet can hold 1,000 pipelined scrapes.
  const used = new WeakSet<Socket>();
  app.addHook('onRequest', ({ socket }, reply, next) => {
    if (used.has(socket)) {
      socket.destroy();
      return;
    }
    used.add(socket);
    void reply.header('connection', 'close');
    next();
  });
  app.removeAllContentTypeParsers();
  registerMonitoringRoutes(app, options);
  app.setNotFoundHandler((_request, reply) =>
    reply.code(404).send('this port serves only GET /livez, /startupz, /readyz and /metrics\n'),
  );
  return app;
}
