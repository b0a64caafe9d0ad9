// Adapts each kind of service under test (a Fetch handler, an app, a server or a URL) to one
// function from a request to its response. Only a loopback URL opens a socket.

import { createServer, type IncomingMessage, type RequestOptions, request } from 'node:http';
import { type Duplex, duplexPair } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { CLUSTER_URL, type ReceivedResponse, type SentRequest } from './messages.ts';
import type { FetchHandler, HttpServer, Service } from './types.ts';

export type Handler = (sent: SentRequest) => Promise<ReceivedResponse>;

const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])$/;

/** @throws TypeError */
export function prefixOf(at: string): string {
  const url = URL.canParse(at) ? new URL(at) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.origin === CLUSTER_URL) {
    throw new TypeError(`a service needs an HTTP URL of its own, such as http://bank, got ${at}`);
  }
  return url.origin + url.pathname.replace(/\/+$/, '');
}

export async function receivedOf(response: Response): Promise<ReceivedResponse> {
  const { status, headers } = response;
  const body = Buffer.from(await response.arrayBuffer());
  return { status, headers: Object.fromEntries(headers), body };
}

export function responseOf({ status, headers, body }: ReceivedResponse): Response {
  return new Response(body.length === 0 ? null : body, { status, headers });
}

export function handlerOf(service: Service, name: string): Handler {
  if (typeof service === 'string' || service instanceof URL) return overLoopback(service, name);
  if (typeof service === 'function') {
    return 'listen' in service ? ofServer(createServer(service as never)) : ofFetch(service, name);
  }
  if (typeof service === 'object' && (service as unknown) !== null) {
    if ('fetch' in service) return ofFetch((sent) => service.fetch(sent), name);
    if ('ready' in service) return ofFastify(service);
    if ('closeAllConnections' in service) return ofServer(service);
  }
  throw new TypeError(
    `the service at ${name} must be a Fetch handler, a Fastify or Express app, an http.Server or a loopback URL`,
  );
}

function ofFetch(handle: FetchHandler, name: string): Handler {
  return async ({ method, url, headers, body }) => {
    const init = { method, headers: [...headers], body: body ?? null };
    const response = (await handle(new Request(url, init))) as Partial<Response> | undefined;
    if (typeof response?.arrayBuffer !== 'function') {
      throw new TypeError(`the service at ${name} returned no Response`);
    }
    return await receivedOf(response as Response);
  };
}

function ofFastify(app: Extract<Service, { readonly server: HttpServer }>): Handler {
  const handle = ofServer(app.server);
  return async (sent) => {
    await app.ready();
    return handle(sent);
  };
}

/** Real HTTP over a pair of streams, so that body parsers and hooks run as in production. */
function ofServer(server: HttpServer): Handler {
  return async (sent) => {
    const [clientSide, serverSide] = duplexPair();
    // Unlike a socket, one side does not notice that the other was destroyed.
    serverSide.on('close', () => clientSide.push(null));
    server.emit('connection', serverSide);
    try {
      return await exchange(sent, { createConnection: (): Duplex => clientSide });
    } finally {
      clientSide.destroy();
      serverSide.destroy();
    }
  };
}

function overLoopback(target: string | URL, name: string): Handler {
  const to = URL.canParse(String(target)) ? new URL(target) : undefined;
  if (to?.protocol !== 'http:' || !LOOPBACK.test(to.hostname) || to.href !== `${to.origin}/`) {
    throw new TypeError(
      `the service at ${name} must be on loopback and have no path, such as http://127.0.0.1:3000, got ${String(target)}`,
    );
  }
  const host = to.hostname.replace(/^\[|\]$/g, '');
  return (sent) => exchange(sent, { host, port: to.port, agent: false });
}

async function exchange(sent: SentRequest, options: RequestOptions): Promise<ReceivedResponse> {
  const { method, url, body } = sent;
  const headers = { host: url.host, ...Object.fromEntries(sent.headers) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ ...options, method, path: url.pathname + url.search, headers }, resolve)
      .on('error', reject)
      .end(body);
  });
  const texts = Object.entries(response.headers).map(([name, value]) => [name, String(value)]);
  return {
    status: response.statusCode ?? 0,
    headers: Object.fromEntries(texts) as ReceivedResponse['headers'],
    body: await buffer(response),
  };
}
