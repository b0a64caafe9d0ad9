// Where requests over HTTP pass the gate, and how those are answered that it refuses.

import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import {
  type Gate,
  NO_ROUTE,
  type Permit,
  type Refusal,
  type RouteRule,
  ruleOf,
  type Verdict,
} from '../access/index.ts';
import type { Connections } from '../listener/listening.ts';
import type { Metrics } from '../metrics/index.ts';
import { type Answer, errorAnswer } from './answer.ts';
import { type Exchange, RoutedExchange } from './exchange.ts';
import { discardBeforeClosing } from './request-body.ts';

interface CheckpointDeps {
  readonly gate: Gate;
  readonly metrics: Metrics;
  readonly limits: Parameters<typeof discardBeforeClosing>[1];
  readonly send: (exchange: Exchange, answer: Answer, closes: boolean) => void;
}

/** To skip a body of this length costs less than a new connection. */
const SKIPPED_BYTES_MAX = 64 * 1_024;

export class Checkpoint {
  readonly #deps: CheckpointDeps;
  readonly #permits = new WeakMap<FastifyRequest, Permit>();

  constructor(deps: CheckpointDeps) {
    this.#deps = deps;
  }

  /**
   * Every route of the framework is then behind the gate, whoever registers it.
   *
   * A client may ask for much with each request, and send the next ones without reading what comes. So those of one
   * connection are served one after the other. Each is judged only in its turn, because its token may be revoked while it waits.
   */
  guard(app: FastifyInstance, connections: Connections<IncomingMessage>): void {
    app.addHook('onRequest', (request, reply, next) => {
      const { url } = request.routeOptions;
      const rule = url === undefined ? NO_ROUTE : ruleOf(request.method, url);
      const judge = (): void =>
        this.pass(rule, new RoutedExchange(request, reply), (permit) => {
          this.#permits.set(request, permit);
          next();
        });
      if (rule === NO_ROUTE || rule.needs === 'probe') judge();
      else connections.inTurn(request.raw.socket, request.raw, judge);
    });
  }

  permitOf(request: FastifyRequest): Permit {
    const permit = this.#permits.get(request);
    if (permit === undefined) throw new Error('a request has not passed the gate');
    return permit;
  }

  /** Calls `serve`, or answers the request. */
  pass(rule: RouteRule, exchange: Exchange, serve: (permit: Permit) => void): void {
    const follow = (verdict: Verdict): void => {
      if ('code' in verdict) this.#refuse(exchange, verdict);
      else serve({ rule, actor: verdict });
    };
    const verdict = this.#deps.gate.decide(rule, exchange.request);
    if (verdict instanceof Promise) {
      void verdict.then((late) => {
        // The body of a client that has left would never end, and would keep its place for ever.
        if (!exchange.request.socket.destroyed && !exchange.request.destroyed) follow(late);
      });
    } else follow(verdict);
  }

  #refuse(exchange: Exchange, refusal: Refusal): void {
    const { headers } = exchange.request;
    const closes =
      headers['transfer-encoding'] !== undefined ||
      Number(headers['content-length']) > SKIPPED_BYTES_MAX;
    if (closes) discardBeforeClosing(exchange.request, this.#deps.limits);
    this.#deps.send(exchange, errorAnswer(refusal.code, refusal.message, refusal), closes);
    this.#deps.metrics.requestRejected(refusal.code);
  }
}
