// A node's HTTP server. Node parses requests, and Fastify routes and replies. Fastify's body
// parser, schemas and log are unused: they cost CPU, and ignore our limits. Unless `api.stack` is
// `libraries`, a POST to an exact path, such as a submit, bypasses Fastify (docs/internals/benchmarks.md,
// "Own code against libraries"), and on dtm's routes mostly Node's parser too (fast-path.ts).

import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import { systemClock } from '../../base/system.ts';
import { TimeSlicedQueue } from '../../base/time-sliced-queue.ts';
import { HEADERS_MAX, hasBranchCallQuery, NO_ROUTE, ruleOf } from '../access/index.ts';
import { acceptInBatches } from '../listener/accept-batch.ts';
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
import { TOO_MANY_REQUESTS, UNLIMITED } from '../listener/ticket.ts';
import { isCallLoop } from '../participants/index.ts';
import type { IoThreads } from '../threads/index.ts';
import type { PortTls } from '../tls/index.ts';
import { paceDisconnect, skipStackTracesOnClose } from './connection-ends.ts';
import { DirectExchange, type Exchange, type Incoming, RoutedExchange } from './exchange.ts';
import { FastPath } from './fast-path.ts';
import { type Https, serveHttps } from './https.ts';
import { clientErrorCode, registerUnknownRoutes, respondToClientError } from './not-served.ts';
import { type OperatorRoutesOptions, registerOperatorRoutes } from './operator-routes.ts';
import { TrackedMessage, takeParser } from './parser-feed.ts';
import { type HttpRequest, httpProtocol } from './protocol.ts';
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
  readonly stack: 'builtin' | 'libraries';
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
  /** I/O threads serve the port only without TLS, which needs the socket itself. */
  readonly ioThreads?: IoThreads | undefined;
  readonly operator: OperatorRoutesOptions;
}

/** How often Node checks for request timeouts, and so how late it may notice one. */
const CONNECTIONS_CHECK_MS_MAX = 2_000;
/**
 * Connections beyond the limit that an I/O thread may hold before the main thread knows of them.
 */
const UNREPORTED_MAX = 1_024;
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

export class ApiServer {
  readonly #limits: ApiServerLimits;
  readonly #deps: ApiServerDeps;
  readonly #pipeline: RequestPipeline<Exchange, HttpRequest, ApiResponse>;
  readonly #admission: Admission;
  readonly #permits = new WeakMap<FastifyRequest, Permit>();
  readonly #uploads: Uploads;
  /**
   * A separate admission limit. Anyone can start a login and withhold its body, which must not
   * starve authorized clients.
   */
  readonly #unauthenticatedUploads: Uploads;
  readonly #app: FastifyInstance;
  readonly #connections: Connections<Incoming>;
  readonly #https: Https | undefined;
  readonly #ioThreads: IoThreads | undefined;
  /** The routes that need no router, by path. */
  readonly #direct: ReadonlyMap<string, (exchange: Exchange) => void>;
  /**
   * Spreads disconnects over event loop iterations. It is separate, so that requests do not wait
   * behind them.
   */
  readonly #disconnectQueue = new TimeSlicedQueue(systemClock);
  #isTrackingConnections = false;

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
    this.#direct = new Map(
      (limits.stack === 'libraries' ? [] : deps.routes)
        .filter(({ method, path }) => method === 'POST' && !path.includes(':'))
        .map((route) => [route.path, this.#handlerOf(route)]),
    );
    this.#ioThreads = deps.tls === undefined ? deps.ioThreads : undefined;
    this.#app = this.#createApp();
    this.#https =
      deps.tls &&
      serveHttps(this.#app.server, deps.tls, this.#connections, limits.headersTimeoutMs);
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
    if (this.#ioThreads !== undefined) return this.#listenIn(this.#ioThreads, host, address.port);
    await this.#app.listen({ host, port: address.port, backlog: BACKLOG });
    acceptInBatches(this.#app.server, this.#limits.connectionsMax);
    const bound = this.#app.server.address();
    if (bound === null || typeof bound === 'string') throw new Error('not bound to a port');
    return bound;
  }

  async #listenIn(threads: IoThreads, host: string, port: number): Promise<AddressInfo> {
    const { server } = this.#app;
    const { connectionsMax, sendTimeoutMs } = this.#limits;
    await this.#app.ready();
    // Node begins to track connections and their timeouts on this event.
    if (!this.#isTrackingConnections) server.emit('listening');
    this.#isTrackingConnections = true;
    return threads.listen({
      host,
      port,
      backlog: BACKLOG,
      // The main thread chooses which connections to evict, but must learn of the new ones first.
      connectionsMax: connectionsMax + UNREPORTED_MAX,
      sendTimeoutMs,
      accepted: (socket) => server.emit('connection', socket),
    });
  }

  closeIdleConnections(): void {
    this.#app.server.closeIdleConnections();
  }

  /** Resolves once no request is in flight, or after `timeoutMs`: how many were left. */
  drain(timeoutMs: number): Promise<number> {
    return this.#pipeline.drain(timeoutMs);
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => {
      this.#https?.close();
      this.#app.server.closeAllConnections();
    }, CLOSE_GRACE_MS);
    // Fastify closes only a server that it has bound itself.
    if (this.#isTrackingConnections) this.#app.server.close();
    await Promise.all([this.#ioThreads?.stopListening(), this.#app.close()]);
    clearTimeout(timer);
  }

  #createApp(): FastifyInstance {
    const { headerBytesMax, receiveTimeoutMs, headersTimeoutMs, keepAliveTimeoutMs } = this.#limits;
    const app = Fastify({
      logger: false,
      exposeHeadRoutes: false,
      return503OnClosing: false,
      forceCloseConnections: false,
      routerOptions: { maxParamLength: SEGMENT_LENGTH_MAX },
      requestTimeout: receiveTimeoutMs,
      keepAliveTimeout: keepAliveTimeoutMs,
      http: {
        IncomingMessage: TrackedMessage,
        maxHeaderSize: headerBytesMax,
        // Also set here, because Node checks `headersTimeout` against it before Fastify sets it.
        requestTimeout: receiveTimeoutMs,
        headersTimeout: headersTimeoutMs,
        connectionsCheckingInterval: Math.min(
          CONNECTIONS_CHECK_MS_MAX,
          Math.ceil(headersTimeoutMs / 4),
        ),
        requireHostHeader: true,
      },
      clientErrorHandler: (error, socket) => this.#rejectBytes(error, socket),
      frameworkErrors: (_error, request, reply) => {
        this.#send(
          new RoutedExchange(request, reply),
          errorResponse('MALFORMED_HTTP', 'the path is malformed'),
        );
      },
    });
    // Routes read their bodies themselves, whatever the content type.
    for (const method of ['POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'] as const) {
      app.addHttpMethod(method, { hasBody: false, overrideExisting: true });
    }
    app.server.maxHeadersCount = HEADERS_MAX;
    const fastPath = this.#fastPathOf(app);
    app.server.on('connection', (socket: Socket) => {
      const parse = takeParser(socket);
      socket.on('data', fastPath?.readerOf(socket, parse) ?? parse);
      skipStackTracesOnClose(socket);
      paceDisconnect(socket, this.#disconnectQueue);
      this.#connections.accept(socket);
    });
    this.#authorizeAll(app);
    this.#serveDirectly(app);
    for (const route of this.#deps.routes) this.#register(app, route);
    registerOperatorRoutes(app, this.#deps.operator);
    registerUnknownRoutes(app, this.#deps.metrics);
    app.setErrorHandler((error, request, reply) => {
      this.#deps.logger.error({ err: error }, 'an error occurred in the HTTP framework');
      this.#send(new RoutedExchange(request, reply), errorResponse('INTERNAL', 'internal error'));
    });
    return app;
  }

  #fastPathOf({ server }: FastifyInstance): FastPath | undefined {
    if (this.#limits.stack === 'libraries') return undefined;
    return new FastPath({
      server,
      connections: this.#connections,
      handlerOf: (url, socket) =>
        isDtmPath(url) && this.#https?.isRetired(socket) !== true
          ? this.#direct.get(url)
          : undefined,
    });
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
      const { url } = request.routeOptions;
      const rule = url === undefined ? NO_ROUTE : ruleOf(request.method, url);
      const authorize = (): void =>
        this.#pipeline.authorize(rule, new RoutedExchange(request, reply), (permit) => {
          this.#permits.set(request, permit);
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
      handler: (request, reply) => {
        const exchange = new RoutedExchange(request, reply);
        const permit = this.#permits.get(request);
        if (permit === undefined) throw new Error('a request was not authorized');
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
      .execute({ ...request, ticket: UNLIMITED, shedEarly: () => undefined })
      .then((apiResponse) => this.#send(exchange, apiResponse));
  }

  /** Sees every request first. Serves exact-path routes, and leaves the rest to Fastify. */
  #serveDirectly(app: FastifyInstance): void {
    const framework = app.server.listeners('request') as RequestListener[];
    app.server.removeAllListeners('request');
    app.server.on('request', (request: IncomingMessage, response: ServerResponse) => {
      const { socket } = request;
      // A client can pipeline a thousand requests. Once the connection is closing, they are
      // dropped.
      if (this.#connections.isEnding(socket)) {
        // Stops reading, or the requests would pile up until the last response is sent.
        this.#connections.pause(socket);
        return;
      }
      this.#connections.requestBegan(socket, request);
      response.on('close', () => this.#connections.requestEnded(socket, request));
      const { method, url = '' } = request;
      const serve = method === 'POST' ? this.#direct.get(url) : undefined;
      if (!isDtmPath(url)) response.setHeaders(BROWSER_HEADERS);
      if (this.#connections.countOf(socket) > PIPELINED_MAX) {
        this.#connections.closeAfter(socket, request);
        const apiResponse = overloadedResponse('too many requests at once on this connection');
        this.#send(new DirectExchange(request, response), apiResponse, true);
        this.#deps.metrics.requestRejected('OVERLOADED');
      } else if (serve !== undefined) {
        const exchange = new DirectExchange(request, response);
        this.#connections.afterEarlierResponses(socket, request, () => serve(exchange));
      } else if (isLoopedCall(request)) {
        this.#refuseLoopedCall(new DirectExchange(request, response));
      } else {
        for (const listener of framework) listener(request, response);
      }
    });
  }

  /** The handler of a direct route, shared by the fast path and Node's parser. */
  #handlerOf(route: Route): (exchange: Exchange) => void {
    const rule = ruleOf(route.method, route.path);
    return (exchange) => {
      if (isLoopedCall(exchange.request)) this.#refuseLoopedCall(exchange);
      else
        this.#pipeline.authorize(rule, exchange, (permit) => this.#serve(route, exchange, permit));
    };
  }

  #refuseLoopedCall(exchange: Exchange): void {
    this.#send(exchange, errorResponse('OWN_CALL', ERROR_CODES.OWN_CALL.meaning));
    this.#deps.metrics.requestRejected('OWN_CALL');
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
      ticket.received();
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
    exchange.readBody({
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
function isLoopedCall({ headers, url = '' }: Incoming): boolean {
  return isCallLoop(headers, url) || hasBranchCallQuery(url);
}
