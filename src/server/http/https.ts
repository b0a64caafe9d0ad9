// TLS termination for the HTTP server. Node's HTTPS server would hide connections from our limits
// until the handshake ends, and has no absolute timeout for a slow one.

import { type RequestListener, Server, type ServerOptions, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Connections } from '../listener/listening.ts';
import { Handshakes, type PortTls, REJECTIONS, type Rejection } from '../tls/index.ts';
import { withErrorAsTransaction } from './response.ts';

/** An HTTP server that emits `connection` only after the handshake, with the TLS socket. */
export class HttpsServer extends Server {
  readonly #connections: Connections<unknown>;
  readonly #handshakes: Handshakes;

  constructor(
    options: ServerOptions,
    tls: PortTls,
    connections: Connections<unknown>,
    serve: RequestListener,
  ) {
    super(options, serve);
    this.#connections = connections;
    /** The sockets that are being phased out (tls/keyring.ts). */
    const retired = new WeakSet<Socket>();
    this.#handshakes = new Handshakes(tls, {
      protocol: { ALPNProtocols: ['http/1.1', 'http/1.0'] },
      timeoutMs: this.headersTimeout,
      explain: rejectionResponse,
      secured: (socket, rawSocket) => {
        connections.forget(rawSocket);
        this.emit('connection', socket);
        // Retires the connection. `isLate`: the client has had time to disconnect by itself.
        return (isLate) => {
          retired.add(socket);
          if (isLate && connections.countOf(socket) === 0) socket.destroy();
        };
      },
    });
    // Closing between requests could fail one in transit, so a response announces the close.
    this.prependListener('request', ({ socket }, response) => {
      if (retired.has(socket)) response.setHeader('connection', 'close');
    });
    this.on('request', (request) => {
      if (retired.has(request.socket)) connections.closeAfter(request.socket, request);
    });
  }

  override emit(event: string, ...values: unknown[]): boolean {
    if (event !== 'connection' || values[0] instanceof TLSSocket) {
      return super.emit(event, ...values);
    }
    const rawSocket = values[0] as Socket;
    if (this.#connections.accept(rawSocket)) this.#handshakes.accept(rawSocket);
    return true;
  }

  override closeAllConnections(): void {
    this.#handshakes.close();
    super.closeAllConnections();
  }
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
