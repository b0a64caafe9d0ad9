// Detects plain HTTP/1 on the gRPC port by its first bytes, and responds with the right port.
// HTTP/2 would send bytes that no HTTP client can read.

import type { Socket } from 'node:net';

export interface FirstBytesOptions {
  readonly httpPort: number;
  /** A connection that sends nothing for this long is closed. */
  readonly timeoutMs: number;
  /** Takes over every other connection, as if it had not been read from. */
  readonly accept: (socket: Socket) => void;
}

/** The preface of HTTP/2 begins like a request too: with the method PRI. */
const HTTP_1 = /^(GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS) /;

export function readFirstBytes(socket: Socket, options: FirstBytesOptions): void {
  const { httpPort, timeoutMs, accept } = options;
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.once('close', () => clearTimeout(timer));
  socket.once('data', (bytes: Buffer) => {
    clearTimeout(timer);
    if (HTTP_1.test(bytes.toString('latin1', 0, 8))) {
      respond(socket, `This port speaks gRPC. HTTP is on port ${httpPort}.`);
      return;
    }
    socket.pause();
    socket.unshift(bytes);
    accept(socket);
  });
}

function respond(socket: Socket, message: string): void {
  // Without a string in `transaction`, dtm's Go workflow client would panic.
  const body = JSON.stringify({ message, transaction: 'error 400' });
  socket.end(
    'HTTP/1.1 400 Bad Request\r\ncontent-type: application/json; charset=utf-8\r\n' +
      `content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`,
    // The rest of what the client sends is of no interest.
    () => socket.destroy(),
  );
}
