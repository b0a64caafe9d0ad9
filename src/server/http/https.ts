// TLS termination for the HTTP server. Node's HTTPS server would hide connections from our limits
// until the handshake ends, and has no absolute timeout for a slow one.

import { type Server, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Connections } from '../listener/listening.ts';
import { Handshakes, type PortTls, REJECTIONS, type Rejection } from '../tls/index.ts';
import { withErrorAsTransaction } from './response.ts';

export interface Https {
  /** Whether the socket is being phased out (tls/keyring.ts): its next response must close it. */
  isRetired(socket: Socket): boolean;
  /** Closes the connections whose handshake has not ended. */
  close(): void;
}

/** To be called when the server has all its listeners for connections and requests. */
export function serveHttps(
  server: Server,
  tls: PortTls,
  connections: Connections<unknown>,
  timeoutMs: number,
): Https {
  const listeners = server.listeners('connection');
  const retired = new WeakSet<Socket>();
  const handshakes = new Handshakes(tls, {
    protocol: { ALPNProtocols: ['http/1.1', 'http/1.0'] },
    timeoutMs,
    explain: rejectionResponse,
    secured: (socket, rawSocket) => {
      connections.forget(rawSocket);
      for (const listener of listeners) listener.call(server, socket);
      // Retires the connection. `isLate`: the client has had time to disconnect by itself.
      return (isLate) => {
        retired.add(socket);
        if (isLate && connections.countOf(socket) === 0) socket.destroy();
      };
    },
  });
  server.removeAllListeners('connection');
  server.on('connection', (rawSocket: Socket) => {
    if (connections.accept(rawSocket)) handshakes.accept(rawSocket);
  });
  // Closing between requests could fail one in transit, so a response announces the close.
  server.prependListener('request', ({ socket }, response) => {
    if (retired.has(socket)) response.setHeader('connection', 'close');
  });
  server.on('request', (request) => {
    if (retired.has(request.socket)) connections.closeAfter(request.socket, request);
  });
  return { isRetired: (socket) => retired.has(socket), close: () => handshakes.close() };
}

function rejectionResponse(reason: Rejection): string {
  const [status, code, message] =
    reason === 'plain_text'
      ? [400, 'MALFORMED_HTTP', `${REJECTIONS[reason]}: write https:// in place of http://`]
      : [401, 'UNAUTHENTICATED', `this client is rejected: ${REJECTIONS[reason]}`];
  const body = withErrorAsTransaction(JSON.stringify({ code, message }), code);
  return (
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\nassent-code: ${code}\r\n` +
    'content-type: application/json; charset=utf-8\r\n' +
    `content-length: ${body.length}\r\nconnection: close\r\n\r\n${body}`
  );
}
