// A node's HTTP server, on Fastify. Its body parser, schemas and log are unused: they cost CPU, and
// ignore our limits.

import { type IncomingMessage, type RequestListener, Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import Fastify, { type FastifyInstance } from 'fastify';
import { HEADERS_MAX, hasBranchCallQuery, NO_ROUTE, ruleOf } from '../access/index.ts';
import type { Permit } from '../listener/access-control.ts';
import {
  Admission,
  type AdmissionLimits,
  OverloadedError,
  priorityOfBody,
} from '../listener/admission.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import { BACKLOG, Connections } from '../listener/listening.ts';
import { type PipelineDeps, RequestPipeline, TOO_MANY_BYTES } from '../listener/pipeline.ts';
import { TOO_MANY_REQUESTS } from '../listener/ticket.ts';
import { isCallLoop } from '../participants/index.ts';
import type { PortTls } from '../tls/index.ts';
import { Exchange } from './exchange.ts';
import { HttpsServer } from './https.ts';
import { clientErrorCode, registerUnknownRoutes, respondToClientError } from './not-served.ts';
import { type OperatorRoutesOptions, registerOperatorRoutes } from './operator-routes.ts';
import { type HttpRequest, httpProtocol } from './protocol.ts';
import { readRequestBody } from './request-body.ts';
import {
  type ApiResponse,
  bodyFor,
  errorResponse,
  overloadedResponse,
  replyResponse,
} from './response.ts';
import type { Route } from './route.ts';
import { sendStream } from './stream.ts';
import { bodyBytesOf, Uploads } from './uploads.ts';

export interface ApiServerLimits extends AdmissionLimits {
  readonly bodyBytesMax: number;
  readonly headerBytesMax: number;
  readonly connectionsMax: number;
  readonly sendTimeoutMs: number;
  readonly receiveTimeoutMs: number;
  readonly headersTimeoutMs: number;
  readonly keepAliveTimeoutMs: number;
}

export interface ApiServerDeps extends PipelineDeps {
  readonly routes: readonly Route[];
  /** Undefined: plaintext. */
  readonly tls: PortTls | undefined;
  readonly operator: OperatorRoutesOptions;
}

/** How often Node checks for request timeouts, and so how late it may notice one. */
const CONNECTIONS_CHECK_MS_MAX = 2_000;
/** Idle connections are closed at once. The last responses have this long to be sent. */
const CLOSE_GRACE_MS = 200;
const JSON_TYPE = 'application/json; charset=utf-8';
/** Browsers must not run, cache or frame admin responses. dtm's routes keep dtm's headers. */
const BROWSER_HEADERS = new Map([
  ['x-content-type-options', 'nosniff'],
  ['cache-control', 'no-store'],
  ['content-security-policy', "default-src 'none'; frame-ancestors 'none'"],
]);
/** A gid of 128 characters, percent-encoded, fits. */
const ECHOED_GID = /^[!-~]{1,2048}$/;
/** The limit for a path parameter. Fastify's default of 100 is too short for a topic's name. */
const SEGMENT_LENGTH_MAX = 1_024;

/** Pipelined requests per connection, so that one client cannot take all concurrency slots. */
const PIPELINED_MAX = 32;
/** Enough for the request that completes a login. */
const UNAUTHENTICATED_BODY_BYTES_MAX = 16 * 1_024;

/** The decorator in which the `onRequest` hook leaves its result for the route's handler. */
const AUTHORIZED = 'authorized';

interface Authorized {
  readonly exchange: Exchange;
  readonly permit: Permit;
}

export class ApiServer {
  readonly #limits: ApiServerLimits;
  readonly #deps: ApiServerDeps;
  readonly #pipeline: RequestPipeline<Exchange, HttpRequest, ApiResponse>;
  readonly #admission: Admission;
  readonly #uploads: Uploads;
  /**
   * A separate admission limit. Anyone can start a login and withhold its body, which must not
   * starve authorized clients.
   */
  readonly #unauthenticatedUploads: Uploads;
  readonly #app: FastifyInstance;
  readonly #connections: Connections<IncomingMessage>;

  constructor(limits: ApiServerLimits, deps: ApiServerDeps) {
    this.#limits = limits;
    this.#deps = deps;
    const protocol = httpProtocol(
      limits,
      deps.logger,
      this.#send.bind(this),
      this.#reserveUntilSent.bind(this),
    );
    this.#pipeline = new RequestPipeline(limits, deps, protocol);
    this.#admission = this.#pipeline.admission;
    this.#uploads = new Uploads(this.#admission);
    this.#unauthenticatedUploads = new Uploads(new Admission(limits));
    this.#connections = new Connections(limits);
    this.#app = this.#createApp();
    deps.metrics.observeApi({
      requests: () => this.#admission.requests,
      waiting: () => this.#admission.waiting,
      bytes: () => this.#admission.bytes,
      connections: () => this.#connections.size,
    });
  }

  /** The Fastify instance, for injecting requests without a socket. */
  get app(): FastifyInstance {
    return this.#app;
  }

  async listen(address: { readonly host: string; readonly port: number }): Promise<AddressInfo> {
    // For `localhost`, Fastify would also listen on ::1, without TLS or our limits.
    const host = address.host === 'localhost' ? '127.0.0.1' : address.host;
    await this.#app.listen({ host, port: address.port, backlog: BACKLOG });
    const bound = this.#app.server.address();
    if (bound === null || typeof bound === 'string') throw new Error('not bound to a port');
    return bound;
  }

  closeIdleConnections(): void {
    this.#app.server.closeIdleConnections();
  }

  /** Resolves once no request is in flight, or after `timeoutMs`: how many were left. */
  drain(timeoutMs: number): Promise<number> {
    return this.#pipeline.drain(timeoutMs);
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => this.#app.server.closeAllConnections(), CLOSE_GRACE_MS);
    await this.#app.close();
    clearTimeout(timer);
  }

  #createServer(route: RequestListener): Server {
    const { headerBytesMax, receiveTimeoutMs, headersTimeoutMs, keepAliveTimeoutMs } = this.#limits;
    const { tls } = this.#deps;
    const connections = this.#connections;
    const options = {
      maxHeaderSize: headerBytesMax,
      requestTimeout: receiveTimeoutMs,
      headersTimeout: headersTimeoutMs,
      keepAliveTimeout: keepAliveTimeoutMs,
      connectionsCheckingInterval: Math.min(
        CONNECTIONS_CHECK_MS_MAX,
        Math.ceil(headersTimeoutMs / 4),
      ),
      requireHostHeader: true,
    };
    const serve: RequestListener = (request, response) => {
      const { socket, url = '' } = request;
      // A client can pipeline a thousand requests. Once the connection is closing, they are
      // dropped, and reading stops, or they would pile up until the last response is sent.
      if (connections.isEnding(socket)) {
        connections.pause(socket);
        return;
      }
      connections.requestBegan(socket, request);
      response.on('close', () => connections.requestEnded(socket, request));
      if (!isDtmPath(url)) response.setHeaders(BROWSER_HEADERS);
      route(request, response);
    };
    const server =
      tls === undefined
        ? new Server(options, serve)
        : new HttpsServer(options, tls, connections, serve);
    server.maxHeadersCount = HEADERS_MAX;
    server.on('connection', (socket: Socket) => {
      connections.accept(socket);
      this.#deps.coordinator()?.connectionAccepted?.();
    });
    return server;
  }

  #createApp(): FastifyInstance {
    const app = Fastify({
      logger: false,
      exposeHeadRoutes: false,
      return503OnClosing: false,
      forceCloseConnections: false,
      routerOptions: { maxParamLength: SEGMENT_LENGTH_MAX },
      serverFactory: (route) => this.#createServer(route),
      clientErrorHandler: (error, socket) => this.#rejectBytes(error, socket),
      frameworkErrors: (_error, request, reply) => {
        const exchange = new Exchange(request, reply);
        if (this.#rejectEarly(exchange)) return;
        this.#send(exchange, errorResponse('MALFORMED_HTTP', 'the path is malformed'));
      },
    });
    // Routes read their bodies themselves, whatever the content type.
    for (const method of ['POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'] as const) {
      app.addHttpMethod(method, { hasBody: false, overrideExisting: true });
    }
    app.decorateRequest(AUTHORIZED, null);
    this.#authorizeAll(app);
    for (const route of this.#deps.routes) this.#register(app, route);
    registerOperatorRoutes(app, this.#deps.operator);
    registerUnknownRoutes(app, this.#deps.metrics);
    app.setErrorHandler((error, request, reply) => {
      this.#deps.logger.error({ err: error }, 'an error occurred in the HTTP framework');
      this.#send(new Exchange(request, reply), errorResponse('INTERNAL', 'internal error'));
    });
    return app;
  }

  /**
   * On malformed bytes, earlier pipelined requests get their responses first, and then the
   * connection is closed. Otherwise their client would take our error for their response.
   */
  #rejectBytes(error: { readonly code?: string }, socket: Socket): void {
    if (socket.writableFinished) {
      // The connection's last response was sent and counted.
      socket.destroy();
      return;
    }
    const lastComplete = this.#connections.requestsOf(socket).findLast(({ complete }) => complete);
    if (lastComplete === undefined || !socket.writable) {
      this.#deps.metrics.requestRejected(respondToClientError(error, socket));
    } else if (this.#connections.closeAfter(socket, lastComplete)) {
      this.#deps.metrics.requestRejected(clientErrorCode(error));
    }
  }

  /**
   * Authorizes the requests of every Fastify route, whoever registers it.
   *
   * A client may pipeline expensive requests without reading the responses, so those of one
   * connection are served in order. Each is authorized only when it is next, because its token may
   * be revoked meanwhile.
   */
  #authorizeAll(app: FastifyInstance): void {
    app.addHook('onRequest', (request, reply, next) => {
      const exchange = new Exchange(request, reply);
      if (this.#rejectEarly(exchange)) return;
      const { url } = request.routeOptions;
      const rule = url === undefined ? NO_ROUTE : ruleOf(request.method, url);
      const authorize = (): void =>
        this.#pipeline.authorize(rule, exchange, (permit) => {
          request.setDecorator<Authorized>(AUTHORIZED, { exchange, permit });
          next();
        });
      if (rule === NO_ROUTE || rule.needs === 'probe') authorize();
      else this.#connections.afterEarlierResponses(request.raw.socket, request.raw, authorize);
    });
  }

  #register(app: FastifyInstance, route: Route): void {
    app.route({
      method: route.method,
      url: route.path,
      handler: (request) => {
        const { exchange, permit } = request.getDecorator<Authorized>(AUTHORIZED);
        if (route.isProbe === true) this.#probe(route, exchange, permit);
        else this.#serve(route, exchange, permit);
      },
    });
  }

  #probe(route: Route, exchange: Exchange, permit: Permit): void {
    const reserveBytes = (): void => undefined;
    const request = {
      route,
      exchange,
      permit,
      body: undefined,
      reserveBytes,
      releaseBytes: reserveBytes,
    };
    void this.#pipeline
      .execute({ ...request, shedEarly: () => undefined })
      .then((apiResponse) => this.#send(exchange, apiResponse));
  }

  /** Rejects what no route may serve: too many pipelined requests, or a call that has looped back. */
  #rejectEarly(exchange: Exchange): boolean {
    const { request } = exchange;
    if (this.#connections.countOf(request.socket) > PIPELINED_MAX) {
      const apiResponse = overloadedResponse('too many requests at once on this connection');
      this.#send(exchange, apiResponse, true);
      this.#deps.metrics.requestRejected('OVERLOADED');
      return true;
    }
    if (!isLoopedCall(request)) return false;
    this.#send(exchange, errorResponse('OWN_CALL', ERROR_CODES.OWN_CALL.meaning));
    this.#deps.metrics.requestRejected('OWN_CALL');
    return true;
  }

  #serve(route: Route, exchange: Exchange, permit: Permit): void {
    const startedMs = performance.now();
    const isUnauthenticated = !permit.rule.allowsAnonymous && permit.actor.roles.length === 0;
    const uploads = isUnauthenticated ? this.#unauthenticatedUploads : this.#uploads;
    const { admission } = uploads;
    const ticket = uploads.enter(route, exchange.request, permit.actor.address);
    if (ticket === undefined) {
      this.#send(exchange, overloadedResponse(TOO_MANY_REQUESTS), true);
      this.#recordResponse(route, startedMs, 503, 'OVERLOADED');
      return;
    }
    let bytes = 0;
    const finish = (apiResponse: ApiResponse | undefined, closes = false): void => {
      this.#pipeline.leave(ticket, bytes);
      if (apiResponse === undefined) return;
      this.#send(exchange, apiResponse, closes);
      this.#recordResponse(route, startedMs, apiResponse.status, apiResponse.code);
    };
    const reserveBytes = (count: number): void => {
      if (!admission.tryReserveBytes(count, route.priority, bytes))
        throw new OverloadedError('too many bytes in flight');
      bytes += count;
    };
    const releaseBytes = (): void => {
      admission.releaseBytes(bytes);
      bytes = 0;
    };
    const shedEarly: HttpRequest['shedEarly'] = (gid) => this.#pipeline.shedEarly(permit, gid);
    const enqueue = (body: Buffer | undefined): void => {
      ticket.received(route);
      this.#pipeline.enqueue(
        { route, exchange, permit, body, ticket, reserveBytes, releaseBytes, shedEarly },
        finish,
      );
    };
    if (route.method !== 'POST') {
      enqueue(undefined);
      return;
    }
    const bytesMax = isUnauthenticated ? UNAUTHENTICATED_BODY_BYTES_MAX : this.#limits.bodyBytesMax;
    readRequestBody(exchange.request, {
      bytesMax,
      priority: priorityOfBody(route, bodyBytesOf(exchange.request)),
      admission,
      done: (outcome) => {
        uploads.arrived(exchange.request);
        switch (outcome.kind) {
          case 'body':
            bytes = outcome.bytes.length;
            enqueue(outcome.bytes);
            return;
          case 'tooLarge':
            exchange.discardBody(this.#limits);
            finish(
              errorResponse('BODY_TOO_LARGE', `the body must be at most ${bytesMax} bytes`),
              true,
            );
            return;
          case 'overloaded':
            finish(replyResponse(TOO_MANY_BYTES), true);
            return;
          case 'gone':
            finish(undefined);
        }
      },
    });
  }

  /**
   * Counts a large response against the limit on bytes in flight, until its client has read it or
   * disconnected. It takes the place of the bytes that its request has held.
   *
   * @throws OverloadedError
   */
  #reserveUntilSent({ route, exchange, releaseBytes }: HttpRequest, { body }: ApiResponse): void {
    if (typeof body === 'string' || route.isProbe === true) return;
    const { length } = body;
    releaseBytes();
    if (!this.#admission.tryReserveBytes(length, route.priority))
      throw new OverloadedError('too many responses in flight');
    const { request } = exchange;
    this.#connections.onceEnded(request.socket, request, () =>
      this.#admission.releaseBytes(length),
    );
  }

  #send(exchange: Exchange, apiResponse: ApiResponse, closes = false): void {
    const headers: Record<string, string> = {
      'content-type': apiResponse.contentType ?? JSON_TYPE,
    };
    // Only this header distinguishes an invalid request from a failed call: both are dtm's 500.
    if (apiResponse.code !== undefined) headers['assent-code'] = apiResponse.code;
    if (apiResponse.headers !== undefined) Object.assign(headers, apiResponse.headers);
    // Most bodies name no gid, so only this tells a client that it has read another's response.
    const gid = exchange.request.headers['assent-gid'];
    if (typeof gid === 'string' && ECHOED_GID.test(gid)) headers['assent-gid'] = gid;
    // A Basic challenge would make a browser prompt, and then send the token with every request.
    if (apiResponse.status === 401) headers['www-authenticate'] = 'Bearer';
    if (apiResponse.retryAfterMs !== undefined) {
      headers['retry-after'] = String(Math.max(1, Math.ceil(apiResponse.retryAfterMs / 1_000)));
    }
    const { health } = this.#deps;
    if (closes || health.draining || health.isStandby) {
      headers['connection'] = 'close';
      this.#connections.closeAfter(exchange.request.socket, exchange.request);
    }
    if (apiResponse.stream === undefined) {
      exchange.send(apiResponse.status, headers, bodyFor(exchange.request.url, apiResponse));
      return;
    }
    const onChunkRead = (): void => this.#connections.chunkRead(exchange.request.socket);
    sendStream(apiResponse.stream, exchange.hijack(), headers, onChunkRead).catch(
      (error: unknown) => {
        this.#deps.logger.warn({ error: String(error) }, 'a large response was aborted');
      },
    );
  }

  #recordResponse(route: Route, startedMs: number, status: number, code: string | undefined): void {
    const durationMs = performance.now() - startedMs;
    const { logger } = this.#deps;
    if (logger.isDebugging?.())
      logger.debug(
        { op: route.method, path: route.path, status, code, durationMs: Math.round(durationMs) },
        'an HTTP response was sent',
      );
    this.#deps.metrics.requestCompleted({ api: route.api, status, durationMs, code });
  }
}

function isDtmPath(url: string): boolean {
  return url.startsWith('/api/');
}

/** Whether the request is a node's call of a branch that has looped back to the cluster. */
function isLoopedCall({ headers, url = '' }: IncomingMessage): boolean {
  return isCallLoop(headers, url) || hasBranchCallQuery(url);
}
