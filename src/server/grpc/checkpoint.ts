// Where calls over gRPC pass the gate: as soon as their headers are there, before the library reads a message.

import assert from 'node:assert';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import {
  type Gate,
  NO_ROUTE,
  type Permit,
  type Refusal,
  type RouteRule,
  ruleOf,
  type Verdict,
} from '../access/index.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import { wellFormed } from '../listener/text.ts';
import type { Metrics } from '../metrics/index.ts';
import type { LoadedService } from './protos.ts';

interface CheckpointDeps {
  readonly gate: Gate;
  readonly metrics: Metrics;
  /** All that the server has. */
  readonly services: readonly LoadedService[];
  /** The client may still send bytes that nobody reads. */
  readonly cutShort: (socket: Socket) => void;
}

export class Checkpoint {
  readonly #deps: CheckpointDeps;
  readonly #rules: ReadonlyMap<string | undefined, RouteRule>;
  readonly #permits = new WeakMap<ServerHttp2Stream, Permit>();

  constructor(deps: CheckpointDeps) {
    this.#deps = deps;
    const methods = deps.services.flatMap(({ definition }) => Object.values(definition));
    this.#rules = new Map(methods.map(({ path }) => [path, ruleOf('gRPC', path)]));
  }

  /** Calls `serve`, or ends the call. */
  pass(
    stream: ServerHttp2Stream,
    socket: Socket,
    headers: IncomingHttpHeaders,
    serve: () => void,
  ): void {
    if (stream.destroyed) return;
    const rule = this.#rules.get(headers[':path']) ?? NO_ROUTE;
    const follow = (verdict: Verdict): void => {
      if ('code' in verdict) {
        this.#deps.cutShort(socket);
        this.#refuse(stream, verdict);
      } else {
        this.#permits.set(stream, { rule, actor: verdict });
        serve();
      }
    };
    const verdict = this.#deps.gate.decide(rule, { socket, headers });
    if (verdict instanceof Promise) void verdict.then(follow);
    else follow(verdict);
  }

  /** The library keeps the stream of a call in private fields. If an upgrade renames them, every test of a call fails. */
  permitOf(call: object): Permit {
    const { stream } = (call as { call: { nextCall: { stream: ServerHttp2Stream } } }).call
      .nextCall;
    const permit = this.#permits.get(stream);
    assert(permit !== undefined, 'a call has not passed the gate');
    return permit;
  }

  #refuse(stream: ServerHttp2Stream, { code, message, retryAfterMs }: Refusal): void {
    this.#deps.metrics.requestRejected(code);
    if (stream.destroyed || stream.closed) return;
    const headers = {
      ':status': 200,
      'content-type': 'application/grpc+proto',
      'grpc-status': ERROR_CODES[code].grpc,
      'grpc-message': encodeURI(wellFormed(message)),
      'assent-code': code,
      ...(retryAfterMs === undefined ? {} : { 'retry-after-ms': Math.ceil(retryAfterMs) }),
    };
    stream.respond(headers, { endStream: true });
  }
}
