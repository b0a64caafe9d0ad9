// The HTTP and gRPC listeners of the migration router, a proxy that sends each client request to
// dtm or to Assent (routing.ts). They buffer each request, forward it, and send the response.

import { once } from 'node:events';
import * as http from 'node:http';
import * as http2 from 'node:http2';
import { type AddressInfo, type BlockList, isIPv6, type Server, type Socket } from 'node:net';
import { messageOf } from '../failure.ts';
import type { Subject } from './routing.ts';
import { grpcSubject, httpSubject, isGrpcPath } from './subjects.ts';
import {
  BODY_BYTES_MAX,
  bodyOf,
  endToEndHeaders,
  type Request,
  type Response,
} from './upstream.ts';

export type Forward = (
  request: Request,
  subject: Subject,
  protocol: 'http' | 'grpc',
) => Promise<Response>;

const CONNECTIONS_MAX = 10_000;
const STREAMS_MAX = 1_000;
const BUFFERED_BYTES_MAX = 4 * BODY_BYTES_MAX;
const UPLOAD_MS_MAX = 30_000;
const CLOSE_MS_MAX = 10_000;
const IDLE_MS = 75_000;

export class Listeners {
  readonly #forward: Forward;
  readonly #trusted: BlockList;
  readonly #http = http.createServer({
    requestTimeout: UPLOAD_MS_MAX,
    keepAliveTimeout: IDLE_MS,
    headersTimeout: UPLOAD_MS_MAX,
  });
  readonly #grpc = http2.createServer({ settings: { maxConcurrentStreams: STREAMS_MAX } });
  readonly #sessions = new Set<http2.ServerHttp2Session>();
  readonly #sockets = new Set<Socket>();
  #bufferedBytes = 0;

  /** `trusted`: the networks that are served besides this machine. */
  constructor(forward: Forward, trusted: BlockList) {
    this.#trusted = trusted;
    this.#forward = forward;
    this.#http.on('request', (request, response) => void this.#serveHttp(request, response));
    this.#grpc.on(
      'stream',
      (stream: http2.ServerHttp2Stream, headers) => void this.#serveGrpc(stream, headers),
    );
    this.#grpc.on('session', (session) => {
      this.#sessions.add(session);
      session.on('error', () => undefined).once('close', () => this.#sessions.delete(session));
    });
    for (const server of [this.#http, this.#grpc] as Server[]) {
      server.maxConnections = CONNECTIONS_MAX;
      server.on('connection', (socket) => {
        this.#sockets.add(socket);
        socket.setNoDelay().once('close', () => this.#sockets.delete(socket));
      });
    }
  }

  async listen(
    host: string | undefined,
    ports: Readonly<Record<'http' | 'grpc', number>>,
  ): Promise<typeof ports> {
    const bind = async (server: Server, port: number): Promise<number> => {
      await once(server.listen({ host, port }), 'listening');
      // Ignore accept errors: the client of such a connection retries.
      server.on('error', () => undefined);
      return (server.address() as AddressInfo).port;
    };
    return { http: await bind(this.#http, ports.http), grpc: await bind(this.#grpc, ports.grpc) };
  }

  /** Drains the requests in flight, and closes the listeners. */
  async close(): Promise<void> {
    const closed = [this.#http, this.#grpc].map(
      (server) => new Promise((done) => server.close(done)),
    );
    for (const session of this.#sessions) session.close();
    const idle = setInterval(() => this.#http.closeIdleConnections(), 50);
    const timer = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, CLOSE_MS_MAX);
    await Promise.all(closed);
    clearInterval(idle);
    clearTimeout(timer);
  }

  async #withBody<T>(stream: AsyncIterable<Buffer>, use: (body: Buffer) => Promise<T>): Promise<T> {
    let requestBytes = 0;
    try {
      const body = await bodyOf(stream, (bytes) => {
        requestBytes += bytes;
        this.#bufferedBytes += bytes;
        if (this.#bufferedBytes > BUFFERED_BYTES_MAX) throw new Error('the router is overloaded');
      });
      return await use(body);
    } finally {
      this.#bufferedBytes -= requestBytes;
    }
  }

  /** The router adds its token, and dtm checks none, so a client is known only by its address. */
  #refusalOf({ remoteAddress = '', localAddress }: Partial<Socket> = {}): string | undefined {
    const isServed =
      remoteAddress === localAddress ||
      /^(::ffff:)?127\./.test(remoteAddress) ||
      this.#trusted.check(remoteAddress, isIPv6(remoteAddress) ? 'ipv6' : 'ipv4');
    return isServed
      ? undefined
      : `the router does not serve ${remoteAddress}; add it to --trusted-networks`;
  }

  async #serveHttp(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { method = 'GET', url: path = '' } = request;
    const headers = forwardedHeaders(request.headers, request.socket.remoteAddress);
    const reply = await this.#withBody(request, async (body) => {
      const refusal = this.#refusalOf(request.socket);
      if (refusal !== undefined) return httpError(403, refusal);
      const subject = httpSubject(method, path, body);
      if (subject === undefined) return httpError(404, "the router serves only dtm's API");
      return this.#forward({ method, path, headers, body }, subject, 'http');
    }).catch((error: unknown) => httpError(504, failureText(error)));
    response
      .writeHead(reply.status, { ...reply.headers, 'content-length': reply.body.length })
      .end(reply.body);
  }

  async #serveGrpc(
    stream: http2.ServerHttp2Stream,
    incoming: http2.IncomingHttpHeaders,
  ): Promise<void> {
    const path = incoming[':path'] ?? '';
    const headers = forwardedHeaders(incoming, stream.session?.socket.remoteAddress);
    const refusal = this.#refusalOf(stream.session?.socket);
    stream.on('error', () => undefined);
    const timer = setTimeout(() => stream.close(http2.constants.NGHTTP2_CANCEL), UPLOAD_MS_MAX);
    const pass = (body: Buffer): Promise<Response> => {
      clearTimeout(timer);
      if (refusal !== undefined) return Promise.resolve(grpcError(7, refusal));
      return this.#forward(
        { method: 'POST', path, headers, body },
        grpcSubject(path, body),
        'grpc',
      );
    };
    const reply = isGrpcPath(path)
      ? await this.#withBody(stream.iterator({ destroyOnReturn: false }), pass).catch(
          (error: unknown) => grpcError(4, failureText(error)),
        )
      : grpcError(12, "the router serves only dtm's API");
    clearTimeout(timer);
    if (stream.closed || stream.destroyed) return;
    const { trailers } = reply;
    stream.respond(
      { ...reply.headers, ':status': 200 },
      { endStream: trailers === undefined, waitForTrailers: trailers !== undefined },
    );
    if (trailers !== undefined)
      stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end(reply.body);
  }
}

/** Adds X-Forwarded-For, which also keeps a node from treating the request as local. */
function forwardedHeaders(
  headers: http.IncomingHttpHeaders,
  address = 'unknown',
): http.OutgoingHttpHeaders {
  const hops = [headers['x-forwarded-for'] ?? [], address].flat().join(', ');
  return { ...endToEndHeaders(headers), 'x-forwarded-for': hops };
}

/**
 * Lowercases FAILURE and ONGOING: dtm's clients take either one, anywhere in a response, for the
 * transaction's outcome.
 */
function failureText(error: unknown): string {
  const cause = messageOf(error).replace(/FAILURE|ONGOING/g, (keyword) => keyword.toLowerCase());
  return `the outcome is unknown, so retry with the same gid: ${cause}`;
}

function httpError(status: number, message: string): Response {
  return {
    status,
    headers: { 'content-type': 'application/json' },
    body: Buffer.from(JSON.stringify({ message })),
  };
}

function grpcError(code: number, message: string): Response {
  const headers = {
    'content-type': 'application/grpc',
    'grpc-status': String(code),
    'grpc-message': encodeURIComponent(message.toWellFormed()),
  };
  return { status: 200, headers, body: Buffer.alloc(0) };
}
