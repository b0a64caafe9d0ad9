// Error responses for requests that reach no route. This first section handles malformed or
// incomplete requests, which Fastify never sees.

import type { Socket } from 'node:net';
import type { FastifyInstance, HTTPMethods } from 'fastify';
import { ERROR_CODES, type ErrorCode } from '../listener/errors.ts';
import type { Metrics } from '../metrics/index.ts';
import { errorResponse, withErrorAsTransaction } from './response.ts';

const REASON_PHRASES: Readonly<Record<number, string>> = {
  400: 'Bad Request',
  408: 'Request Timeout',
  431: 'Request Header Fields Too Large',
};

export function clientErrorCode(error: { readonly code?: string }): ErrorCode {
  if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') return 'RECEIVE_TIMEOUT';
  return error.code === 'HPE_HEADER_OVERFLOW' ? 'HEADERS_TOO_LARGE' : 'MALFORMED_HTTP';
}

/** Writes the response and closes the connection. */
export function respondToClientError(error: { readonly code?: string }, socket: Socket): ErrorCode {
  const code = clientErrorCode(error);
  if (!socket.writable || error.code === 'ECONNRESET') {
    socket.destroy();
    return code;
  }
  const { http } = ERROR_CODES[code];
  const message =
    error.code === 'HPE_INVALID_URL'
      ? 'The URL has a space or a character that is not ASCII; percent-encode it.'
      : ERROR_CODES[code].meaning;
  const body = withErrorAsTransaction(errorResponse(code, message).body, code);
  socket.end(
    `HTTP/1.1 ${http} ${REASON_PHRASES[http] ?? 'Error'}\r\n` +
      `content-type: application/json; charset=utf-8\r\nassent-code: ${code}\r\n` +
      `content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`,
    // The rest of what the client sends is of no interest.
    () => socket.destroy(),
  );
  return code;
}

// ------------------------------------------------------------------------------------------------
// As in dtm, unknown routes get Go's plain-text 404, and so does a wrong method outside /v1. A path
// with a trailing slash is redirected (docs/internals/protocol.md §1.1, §11.31).

export function registerUnknownRoutes(app: FastifyInstance, metrics: Metrics): void {
  app.setNotFoundHandler((request, reply) => {
    const { method, url } = request;
    const queryAt = url.indexOf('?');
    const path = queryAt === -1 ? url : url.slice(0, queryAt);
    const query = queryAt === -1 ? '' : url.slice(queryAt);
    const allowed = path.startsWith('/v1/') ? methodsAt(app, path) : '';
    if (allowed !== '') {
      const code = 'METHOD_NOT_ALLOWED';
      const { status, body } = errorResponse(code, `this path takes ${allowed}, got ${method}`);
      metrics.requestCompleted({ api: 'other', status, durationMs: 0, code });
      const headers = { allow: allowed, 'assent-code': code };
      return reply.code(status).headers(headers).type('application/json').send(body);
    }
    const target = path.slice(0, -1);
    // Only to existing routes, so that this is no open redirect.
    const isRoute = path.endsWith('/') && hasRoute(app, method, target);
    const status = isRoute ? (method === 'GET' ? 301 : 307) : 404;
    metrics.requestCompleted({
      api: 'other',
      status,
      durationMs: 0,
      code: isRoute ? undefined : 'NOT_FOUND',
    });
    if (isRoute)
      return reply
        .code(status)
        .header('location', target + query)
        .send('');
    return reply.code(404).header('content-type', 'text/plain').send('404 page not found');
  });
}

/** Also matches a route whose last segment is a parameter, such as a topic's name. */
function hasRoute(app: FastifyInstance, method: HTTPMethods, path: string): boolean {
  if (app.hasRoute({ url: path, method })) return true;
  const nameAt = path.lastIndexOf('/') + 1;
  const isNamed = nameAt > 1 && nameAt < path.length;
  return isNamed && app.hasRoute({ url: `${path.slice(0, nameAt)}:segment`, method });
}

/** The methods that this URL accepts, formatted for the Allow header. */
function methodsAt(app: FastifyInstance, url: string): string {
  if (url.endsWith('/')) return '';
  // Fastify gives null where it finds nothing, although its types do not say so.
  const isServed = (method: string): boolean =>
    (app.findRoute({ method, url }) as unknown) !== null;
  return ['GET', 'POST', 'DELETE'].filter(isServed).join(', ');
}
