// The HTTP server of a node: carries requests to routes and answers back, within bounds.
//
// Owns: listening, limits, admission, draining, the mapping of what is no request to an answer.
// Does not own: what a route means.
//
// Node parses every request. Fastify routes and replies. Its body parser, its schemas and its log are not used,
// because they cost time on every saga and know nothing of our bounds. Requests that change transactions do not go
// through Fastify at all, because their paths have nothing to be taken apart.

import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import Fastify, { type FastifyInstance } from 'fastify';
import type { Logger } from '../../base/ports.ts';
import type { Priority } from '../../base/priority.ts';
import { systemClock } from '../../base/system.ts';
import { RequestTurns } from '../../base/turn-queue.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import { type Gate, HEADERS_MAX, hasQueryOfCall, type Permit, ruleOf } from '../access/index.ts';
import { Admission, CrowdedError } from '../listener/admission.ts';
import { ERROR_CODES, InvalidRequestError } from '../listener/errors.ts';
import { Connections } from '../listener/listening.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';
import { bodyText } from '../listener/text.ts';
import type { Health } from '../metrics/health.ts';
import type { Metrics } from '../metrics/index.ts';
import { hasComeBack } from '../participants/index.ts';
import type { Handshakes, PortTls } from '../tls/index.ts';
import { type Answer, errorAnswer, invalidAnswer, overloadedAnswer } from './answer.ts';
import { Checkpoint } from './checkpoint.ts';
import { closeCheaply, endInTurn } from './connection-ends.ts';
import { DirectExchange, type Exchange, RoutedExchange } from './exchange.ts';
import { serveHttps } from './https.ts';
import { answerClientError, clientErrorCode, registerUnknownRoutes } from './not-served.ts';
import { type OperatorRoutesOptions, registerOperatorRoutes } from './operator-routes.ts';
import { discardBeforeClosing, Parameters, readRequestBody } from './request-body.ts';
import type { ApiRequest, Route } from './route.ts';
import { sendStream } from './stream.ts';
import { Uploads } from './uploads.ts';

export interface ApiServerLimits {
  readonly bodyBytesMax: number;
  readonly headerBytesMax: number;
  readonly inflightRequestsMax: number;
  readonly inflightBytesMax: number;
  readonly connectionsMax: number;
  readonly sendTimeoutMs: number;
  readonly receiveTimeoutMs: number;
  readonly headersTimeoutMs: number;
  readonly keepAliveTimeoutMs: number;
}

export interface ApiServerDeps {
  readonly routes: readonly Route[];
  readonly gate: Gate;
  /** Undefined: plain text. */
  readonly tls: PortTls | undefined;
  /** Undefined until the engine is open. */
  readonly coordinator: () => Coordinator | undefined;
  readonly operator: OperatorRoutesOptions;
  readonly health: Health;
  readonly metrics: Metrics;
  readonly wrapRequest?: RequestWrapper | undefined;
  readonly logger: Logger;
}

/** How late Node may notice that a request does not arrive. */
const CONNECTIONS_CHECK_MS_MAX = 2_000;
/** New connections that wait for this process. More are dropped, and their clients try again after a second. */
const BACKLOG = 4_096;
/** Idle connections are closed at once; the last answers have this long to leave. */
const CLOSE_GRACE_MS = 200;
const STARTING_RETRY_MS = 1_000;
const JSON_TYPE = 'application/json; charset=utf-8';
/** A browser must not run, keep or frame what operators are answered. The answers of dtm's routes stay as dtm gives them. */
const BROWSER_HEADERS = new Map([
  ['x-content-type-options', 'nosniff'],
  ['cache-control', 'no-store'],
  ['content-security-policy', "default-src 'none'; frame-ancestors 'none'"],
]);
/** Of a name in a path; Fastify's default of 100 is shorter than a topic's name may be. */
const SEGMENT_LENGTH_MAX = 1_024;

/** A request that is complete, and what was true when it became so. */
interface Arrived extends Pick<ApiRequest, 'hold' | 'isCrowded'> {
  readonly permit: Permit;
  readonly body: Buffer | undefined;
}

/** Requests sent on one connection before the first is answered: nobody takes the places of all others. */
const PIPELINED_MAX = 32;
/** Enough for the end of a login. */
const STRANGER_BODY_BYTES_MAX = 16 * 1_024;

export class ApiServer {
  readonly #limits: ApiServerLimits;
  readonly #deps: ApiServerDeps;
  readonly #admission: Admission;
  readonly #uploads: Uploads;
  /** Anybody can begin a login and hold its body back. That must not take the places of those who have a role. */
  readonly #ofStrangers: Uploads;
  readonly #checkpoint: Checkpoint;
  readonly #app: FastifyInstance;
  readonly #connections: Connections<IncomingMessage>;
  readonly #handshakes: Handshakes | undefined;
  readonly #turns = new RequestTurns(systemClock);
  /** Apart from the requests, which shall not wait behind clients that have gone. */
  readonly #endTurns = new RequestTurns(systemClock);
  #idle: (() => void) | undefined;

  constructor(limits: ApiServerLimits, deps: ApiServerDeps) {
    this.#limits = limits;
    this.#deps = deps;
    this.#admission = new Admission(limits);
    this.#uploads = new Uploads(this.#admission);
    this.#ofStrangers = new Uploads(new Admission(limits));
    this.#connections = new Connections(limits);
    this.#checkpoint = new Checkpoint({ ...deps, limits, send: this.#send.bind(this) });
    this.#app = this.#createApp();
    this.#handshakes =
      deps.tls &&
      serveHttps(this.#app.server, deps.tls, this.#connections, limits.headersTimeoutMs);
    deps.metrics.observeApi({
      requests: () => this.#admission.requests,
      bytes: () => this.#admission.bytes,
      connections: () => this.#connections.size,
    });
  }

  /** Routes and hooks, for requests that need no socket. */
  get app(): FastifyInstance {
    return this.#app;
  }

  async listen(address: { readonly host: string; readonly port: number }): Promise<AddressInfo> {
    // For this name Fastify would start a second server at ::1, which has neither TLS nor our limits.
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
  async drain(timeoutMs: number): Promise<number> {
    if (this.#admission.requests > 0) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, timeoutMs);
        this.#idle = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    return this.#admission.requests;
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => {
      this.#handshakes?.close();
      this.#app.server.closeAllConnections();
    }, CLOSE_GRACE_MS);
    await this.#app.close();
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
        maxHeaderSize: headerBytesMax,
        // Node compares the two before Fastify has set its own.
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
          errorAnswer('MALFORMED_HTTP', 'the path is malformed'),
        );
      },
    });
    // Routes read their bodies themselves, whatever the content type.
    for (const method of ['POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'] as const) {
      app.addHttpMethod(method, { hasBody: false, overrideExisting: true });
    }
    app.server.maxHeadersCount = HEADERS_MAX;
    app.server.on('connection', (socket: Socket) => {
      closeCheaply(socket);
      endInTurn(socket, this.#endTurns);
      this.#connections.accept(socket);
    });
    this.#checkpoint.guard(app, this.#connections);
    this.#serveDirectly(app);
    for (const route of this.#deps.routes) this.#register(app, route);
    registerOperatorRoutes(app, this.#deps.operator);
    registerUnknownRoutes(app, this.#deps.metrics);
    app.setErrorHandler((error, request, reply) => {
      this.#deps.logger.error({ err: error }, 'an error occurred in the HTTP framework');
      this.#send(new RoutedExchange(request, reply), errorAnswer('INTERNAL', 'internal error'));
    });
    return app;
  }

  /**
   * Bytes that are no request, or never become a whole one. Whoever waits for the answer to a request before
   * them would take ours for it, although that request is carried out: it is answered first, then the
   * connection is closed.
   */
  #rejectBytes(error: { readonly code?: string }, socket: Socket): void {
    if (socket.writableFinished) {
      // Its last answer has left, and was counted.
      socket.destroy();
      return;
    }
    const answered = this.#connections.requestsOf(socket).findLast(({ complete }) => complete);
    if (answered === undefined || !socket.writable) {
      this.#deps.metrics.requestRejected(answerClientError(error, socket));
    } else if (this.#connections.closeAfter(socket, answered)) {
      this.#deps.metrics.requestRejected(clientErrorCode(error));
    }
  }

  #register(app: FastifyInstance, route: Route): void {
    app.route({
      method: route.method,
      url: route.path,
      handler: (request, reply) => {
        const exchange = new RoutedExchange(request, reply);
        const permit = this.#checkpoint.permitOf(request);
        if (route.isProbe === true) this.#probe(route, exchange, permit);
        else this.#serve(route, exchange, permit);
      },
    });
  }

  #probe(route: Route, exchange: Exchange, permit: Permit): void {
    const arrived = { body: undefined, hold: () => undefined, permit, isCrowded: false };
    void this.#answer(route, exchange, arrived).then((answer) => this.#send(exchange, answer));
  }

  /**
   * Takes every request first. Serves the routes that are asked by their whole path, and leaves all others to
   * Fastify.
   */
  #serveDirectly(app: FastifyInstance): void {
    const direct = new Map(
      this.#deps.routes
        .filter(({ method, path }) => method === 'POST' && !path.includes(':'))
        .map((route) => [route.path, { route, rule: ruleOf('POST', route.path) }]),
    );
    const framework = app.server.listeners('request') as RequestListener[];
    app.server.removeAllListeners('request');
    app.server.on('request', (request: IncomingMessage, response: ServerResponse) => {
      const { socket } = request;
      // A client can send a thousand requests in one piece: those behind the last one cost next to nothing.
      if (this.#connections.isEnding(socket)) {
        // Otherwise they would pile up until the last one is answered.
        this.#connections.pause(socket);
        return;
      }
      this.#connections.requestBegan(socket, request);
      response.on('close', () => this.#connections.requestEnded(socket, request));
      const found = request.method === 'POST' ? direct.get(request.url ?? '') : undefined;
      if (!request.url?.startsWith('/api/')) response.setHeaders(BROWSER_HEADERS);
      if (this.#connections.countOf(socket) > PIPELINED_MAX) {
        this.#connections.closeAfter(socket, request);
        const answer = overloadedAnswer('too many requests at once on this connection');
        this.#send(new DirectExchange(request, response), answer, true);
        this.#deps.metrics.requestRejected('OVERLOADED');
      } else if (isOwnCall(request)) {
        const answer = errorAnswer('OWN_CALL', ERROR_CODES.OWN_CALL.meaning);
        this.#send(new DirectExchange(request, response), answer);
        this.#deps.metrics.requestRejected('OWN_CALL');
      } else if (found === undefined) {
        for (const listener of framework) listener(request, response);
      } else {
        const exchange = new DirectExchange(request, response);
        this.#connections.inTurn(socket, request, () =>
          this.#checkpoint.pass(found.rule, exchange, (permit) =>
            this.#serve(found.route, exchange, permit),
          ),
        );
      }
    });
  }

  #serve(route: Route, exchange: Exchange, permit: Permit): void {
    const startedMs = performance.now();
    const isStranger = !permit.rule.isOpen && permit.actor.roles.length === 0;
    const uploads = isStranger ? this.#ofStrangers : this.#uploads;
    const { admission } = uploads;
    if (!uploads.enter(route.priority, exchange.request, permit.actor.address)) {
      this.#send(
        exchange,
        overloadedAnswer('this node serves too many requests at the moment'),
        true,
      );
      this.#count(route, startedMs, 503, 'OVERLOADED');
      return;
    }
    let bytes = 0;
    const finish = (answer: Answer | undefined, closes = false): void => {
      admission.giveBytes(bytes);
      this.#leave(admission);
      if (answer === undefined) return;
      const sent = this.#holdUntilTaken(exchange.request, answer, route.priority);
      this.#send(exchange, sent, closes);
      this.#deps.gate.answered(permit, sent.code);
      this.#count(route, startedMs, sent.status, sent.code);
    };
    const hold = (count: number): void => {
      if (!admission.takeBytes(count, route.priority, bytes)) throw new CrowdedError();
      bytes += count;
    };
    if (route.method !== 'POST') {
      this.#carryOut(route, exchange, { body: undefined, hold, permit }, finish);
      return;
    }
    const bytesMax = isStranger ? STRANGER_BODY_BYTES_MAX : this.#limits.bodyBytesMax;
    readRequestBody(
      exchange.request,
      { bytesMax, priority: route.priority },
      admission,
      (outcome) => {
        uploads.arrived(exchange.request);
        switch (outcome.kind) {
          case 'body':
            bytes = outcome.bytes.length;
            this.#carryOut(route, exchange, { body: outcome.bytes, hold, permit }, finish);
            return;
          case 'tooLarge':
            discardBeforeClosing(exchange.request, this.#limits);
            finish(
              errorAnswer('BODY_TOO_LARGE', `the body must be at most ${bytesMax} bytes`),
              true,
            );
            return;
          case 'overloaded':
            finish(
              overloadedAnswer(
                'the requests that this node serves at the moment are too large together',
              ),
              true,
            );
            return;
          case 'gone':
            finish(undefined);
        }
      },
    );
  }

  /** Answers the request when its turn comes. `isCrowded` is read now: later, newer requests would make the node look crowded. */
  #carryOut(
    route: Route,
    exchange: Exchange,
    request: Pick<Arrived, 'body' | 'hold' | 'permit'>,
    done: (answer: Answer) => void,
  ): void {
    const { body, hold, permit } = request;
    const { isCrowded } = this.#admission;
    this.#turns.take(() => {
      void this.#answer(route, exchange, { body, hold, permit, isCrowded }).then(done);
    });
  }

  async #answer(
    route: Route,
    exchange: Exchange,
    { body, hold, permit, isCrowded }: Arrived,
  ): Promise<Answer> {
    const coordinator = this.#deps.coordinator() ?? (route.standalone ? NOT_NEEDED : undefined);
    if (coordinator === undefined) {
      const more = { retryAfterMs: STARTING_RETRY_MS };
      return this.#deps.health.draining
        ? errorAnswer('DRAINING', 'the node is stopping', more)
        : errorAnswer('STARTING', 'the node is starting', more);
    }
    try {
      const engine = this.#deps.gate.engineFor(permit, coordinator);
      const wrapped = this.#deps.wrapRequest?.(engine, (name) => exchange.request.headers[name]);
      const answer = await route.handle({
        coordinator: wrapped ?? engine,
        parameters: new Parameters(exchange.query),
        segment: new Parameters(exchange.parameters).text('segment'),
        text: () => bodyText(body),
        actor: permit.actor,
        arrival: exchange.request,
        isCrowded,
        isGone: () => exchange.request.socket.destroyed,
        hold,
      });
      wrapped?.answeredByHttp(route, answer.status);
      return answer;
    } catch (error) {
      if (error instanceof CrowdedError) return overloadedAnswer('too many bytes in flight');
      if (error instanceof InvalidRequestError) return invalidAnswer(error.message);
      this.#deps.logger.error(
        { err: error, type: route.api },
        'an error occurred while a request was served',
      );
      return errorAnswer('INTERNAL', 'internal error');
    }
  }

  /** A long answer counts as in flight until its client has taken it, or is gone. */
  #holdUntilTaken(request: IncomingMessage, answer: Answer, priority: Priority): Answer {
    if (typeof answer.body === 'string') return answer;
    const { length } = answer.body;
    if (!this.#admission.takeBytes(length, priority)) {
      return overloadedAnswer('too many responses in flight');
    }
    const give = () => this.#admission.giveBytes(length);
    this.#connections.onceEnded(request.socket, request, give);
    return answer;
  }

  #send(exchange: Exchange, answer: Answer, closes = false): void {
    const headers: Record<string, string> = { 'content-type': answer.contentType ?? JSON_TYPE };
    // The one place where an invalid request is told from a branch without a result: both are dtm's 500.
    if (answer.code !== undefined) headers['assent-code'] = answer.code;
    if (answer.headers !== undefined) Object.assign(headers, answer.headers);
    // A browser would answer the challenge Basic with a dialog, and then send the token along with every request.
    if (answer.status === 401) headers['www-authenticate'] = 'Bearer';
    if (answer.retryAfterMs !== undefined) {
      headers['retry-after'] = String(Math.max(1, Math.ceil(answer.retryAfterMs / 1_000)));
    }
    if (closes || this.#deps.health.draining) {
      headers['connection'] = 'close';
      this.#connections.closeAfter(exchange.request.socket, exchange.request);
    }
    if (answer.stream === undefined) {
      exchange.send(answer.status, headers, answer.body);
      return;
    }
    const taken = (): void => this.#connections.pieceTaken(exchange.request.socket);
    sendStream(answer.stream, exchange.takeOver(), headers, taken).catch((error: unknown) => {
      this.#deps.logger.warn({ error: String(error) }, 'a large response was aborted');
    });
  }

  #count(route: Route, startedMs: number, status: number, code: string | undefined): void {
    const durationMs = performance.now() - startedMs;
    const { logger } = this.#deps;
    if (logger.isDebugging?.())
      logger.debug(
        { op: route.method, path: route.path, status, code, durationMs: Math.round(durationMs) },
        'a request was answered',
      );
    this.#deps.metrics.requestAnswered({ api: route.api, status, durationMs, code });
  }

  #leave(admission: Admission): void {
    admission.leave();
    if (this.#admission.requests === 0) this.#idle?.();
  }
}

function isOwnCall({ headers, url = '' }: IncomingMessage): boolean {
  return hasComeBack(headers, url) || hasQueryOfCall(url);
}

function notOpen(): never {
  throw new Error('a standalone route used the engine');
}
const NOT_NEEDED: Coordinator = {
  execute: notOpen,
  waitResult: notOpen,
  query: notOpen,
  readBack: notOpen,
  list: notOpen,
  topics: notOpen,
  dueLaterThan: notOpen,
};
