// HTTP on loopback, with one connection for each request, so that none is lost to a closing one.
//
// No port is given up before the process ends. What a case has left unfinished is retried, and would
// reach whoever got the port next.

import { once } from 'node:events';
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request as send,
} from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Request {
  readonly method: string;
  /** The path and the query. */
  readonly target: string;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export interface Reply {
  /** Default: 200. */
  readonly status?: number;
  readonly headers?: OutgoingHttpHeaders;
  /** Default: `{}`. */
  readonly body?: string | Buffer;
}

export interface Response extends Reply {
  readonly status: number;
  readonly body: string;
}

/** Closes the connection without a response. */
export const RESET = 'reset';

/** `dropped` resolves if the caller hangs up first. */
type Serve = (request: Request, dropped: Promise<void>) => Promise<Reply | typeof RESET>;

export interface Listener {
  readonly origin: string;
  close(): void;
}

export async function listen(serve: Serve): Promise<Listener> {
  const server = createServer((incoming, outgoing) => {
    const { method = '', url: target = '', headers } = incoming;
    const dropped = new Promise<void>((resolve) => {
      outgoing.on('close', () => {
        if (!outgoing.writableEnded) resolve();
      });
    });
    const respond = async (): Promise<void> => {
      const reply = await serve({ method, target, headers, text: await text(incoming) }, dropped);
      if (reply === RESET) outgoing.destroy();
      else
        outgoing
          .writeHead(reply.status ?? 200, { ...reply.headers, connection: 'close' })
          .end(reply.body ?? '{}');
    };
    respond().catch(() => outgoing.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.unref().on('connection', (socket) => socket.destroy());
      server.closeAllConnections();
    },
  };
}

/** An address that refuses connections. It is the near end of a connection, so nothing else can take it. */
export async function refusingAddress(): Promise<string> {
  const server = createTcpServer((socket) => socket.unref()).unref();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ port, host: '127.0.0.1', localAddress: '127.0.0.1' });
  await once(socket, 'connect');
  return `http://127.0.0.1:${socket.unref().localPort ?? 0}`;
}

export async function exchange(
  origin: string,
  request: Partial<Request> & Pick<Request, 'target'>,
): Promise<Response> {
  const { target: path, method = 'POST', headers = {} } = request;
  const outgoing = send(origin, { method, path, headers, agent: false });
  // Errors after the response has begun reach its reader.
  outgoing.on('error', () => undefined).end(request.text);
  const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage];
  return {
    status: incoming.statusCode ?? 0,
    headers: incoming.headers,
    body: await text(incoming),
  };
}

export function post(origin: string, target: string, body: unknown): Promise<Response> {
  const headers = { 'content-type': 'application/json' };
  return exchange(origin, { target, headers, text: JSON.stringify(body) });
}
