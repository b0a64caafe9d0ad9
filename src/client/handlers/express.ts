// Routes as middleware for Express 4 and 5, before or after a body parser.
//
// Invariant: a request is served only after it has passed all earlier middleware. An error handler
// skips that, authentication included, so it never serves a request itself.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { SIGNATURE_HEADER } from '../../shared/signature/token.ts';
import { isUint8Array } from '../core/realms.ts';
import {
  type Body,
  CONSUMED_BODY,
  NO_BODY,
  type RequestHead,
  type RouteOptions,
  type Router,
} from './routes.ts';

interface App {
  (request: IncomingMessage, response: ServerResponse): void;
  readonly parent?: App;
}

interface ExpressRequest extends IncomingMessage {
  readonly body?: unknown;
  /** NestJS and many `verify` callbacks keep the bytes here. */
  readonly rawBody?: unknown;
  readonly app?: App;
  readonly originalUrl?: string;
  baseUrl?: string;
}

type Next = (error?: unknown) => void;

/** A handler and an error handler. `app.use` accepts the array as it is. */
export type ExpressMiddleware = [
  (request: IncomingMessage, response: ServerResponse, next: Next) => void,
  (error: unknown, request: IncomingMessage, response: ServerResponse, next: Next) => void,
];

/** The bodies of requests that a parser has rejected, while they are dispatched again. */
const rejected = new WeakMap<IncomingMessage, Body>();

/** Other requests go on to the next middleware. */
export function expressAdapter(router: Router, options: RouteOptions): ExpressMiddleware {
  const routeOf = ({ method, url = '' }: IncomingMessage) =>
    router.find(method, url.replace(/\?.*/s, ''));
  return [
    (request, response, next) => {
      const route = routeOf(request);
      if (route === undefined) {
        next();
        return;
      }
      bodyOf(request, router)
        .then((body) => router.serve(route, headOf(request, options), body))
        .then(({ status, headers, body }) => response.writeHead(status, headers).end(body))
        .catch(next);
    },
    (error, request, response, next) => {
      const isOwn = !rejected.has(request) && routeOf(request) !== undefined;
      const body = isOwn ? rejectedBody(error) : undefined;
      if (body === undefined || !dispatchAgain(request, response, body)) next(error);
    },
  ];
}

/** Uses `originalUrl` if signatures are checked: they cover the URL before mounts and rewrites. */
function headOf(request: ExpressRequest, options: RouteOptions): RequestHead {
  const { method = '', url = '', headers } = request;
  const original = options.signature && request.originalUrl;
  return { method, url: original ?? url, signature: headers[SIGNATURE_HEADER] };
}

async function bodyOf(request: ExpressRequest, router: Router): Promise<Body> {
  const known = rejected.get(request);
  if (known?.kind === 'lost') return known;
  if (!request.readableEnded) return router.read(request);
  // Checks for an empty body here, because a body parser turns it into {}.
  if (!request.readableDidRead) return NO_BODY;
  const length = Number(request.headers['content-length'] ?? 0);
  return router.limited(length, known ?? parsedBody(request, length));
}

function parsedBody({ body, rawBody }: ExpressRequest, length: number): Body {
  if (isUint8Array(rawBody)) return { kind: 'bytes', bytes: rawBody };
  if (isUint8Array(body)) return { kind: 'bytes', bytes: body };
  if (typeof body === 'string' && isUnparsed(body, length)) return { kind: 'text', text: body };
  return body === undefined ? CONSUMED_BODY : { kind: 'parsed', value: body };
}

/**
 * Whether this is the raw body, as express.text() leaves it, perhaps without a byte order mark. A
 * parsed string has lost its quotes.
 */
function isUnparsed(text: string, length: number): boolean {
  const lost = length - Buffer.byteLength(text);
  return lost <= 0 || (lost === Buffer.byteLength('\uFEFF') && /^\s*[{[]/.test(text));
}

/**
 * Recovers the body from a body parser's error. express.json() rejects `null` (sent for a step
 * without a payload), all other JSON that is not an object or array, and bodies over 100 kB. The
 * coordinator would retry those for ever.
 */
function rejectedBody(error: unknown): Body | undefined {
  const { type, body, limit } = Object(error) as Readonly<Record<string, unknown>>;
  if (type === 'entity.parse.failed' && typeof body === 'string')
    return { kind: 'text', text: body };
  if (type !== 'entity.too.large') return undefined;
  const why = `the body parser in front of the handler takes at most ${String(limit)} bytes`;
  return { kind: 'lost', status: 413, why };
}

/**
 * Dispatches the request from the top of the application. The parser skips a request that it has
 * read.
 */
function dispatchAgain(request: ExpressRequest, response: ServerResponse, body: Body): boolean {
  let { app } = request;
  while (app?.parent !== undefined) app = app.parent;
  if (app === undefined) return false;
  rejected.set(request, body);
  request.url = request.originalUrl;
  request.baseUrl = '';
  app(request, response);
  return true;
}
