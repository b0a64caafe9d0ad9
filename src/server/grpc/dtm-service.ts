// Serves the methods of dtm's gRPC service: decodes a call's message, applies admission control,
// executes the call, and responds. An admitted call holds a concurrency slot, which its ticket
// tracks (listener/ticket.ts).

import assert from 'node:assert';
import type { MethodDefinition } from '@grpc/grpc-js';
import { status as Status } from '@grpc/grpc-js';
import type { Priority } from '../../base/priority.ts';
import { systemClock } from '../../base/system.ts';
import type { Headers, Http2Stream } from '../http2/index.ts';
import type { Permit } from '../listener/access-control.ts';
import { priorityOfBody } from '../listener/admission.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import { type PipelineDeps, type RequestPipeline, TOO_MANY_BYTES } from '../listener/pipeline.ts';
import { errorReply, invalidReply, RETRY_LATER, type Reply } from '../listener/reply.ts';
import { AdmissionTicket, type WaitObserver } from '../listener/ticket.ts';
import { isCallOfNode } from '../participants/http/call-headers.ts';
import { type FieldLimits, hasTooManyFields } from './message-scan.ts';
import type { Method, StandaloneMethod } from './method.ts';
import type { CallHead, GrpcRequest } from './protocol.ts';
import type { LoadedService } from './protos.ts';
import { type CallStatus, errorStatus, successTrailers, type Trailers } from './status.ts';
import { UnaryCall, type UnaryMethod } from './unary-call.ts';

export interface DtmServiceLimits {
  readonly bodyBytesMax: number;
  readonly jsonValuesMax: number;
}

export interface DtmServiceDeps extends Pick<PipelineDeps, 'logger' | 'metrics'> {
  readonly service: LoadedService;
  readonly methods: readonly Method[];
  readonly newGid: StandaloneMethod;
}

type Pipeline = RequestPipeline<CallHead, GrpcRequest, Reply<object>>;

interface Route extends UnaryMethod {
  readonly method: Method | StandaloneMethod;
  /** The method's label in metrics. */
  readonly api: string;
  readonly codec: MethodDefinition<object, object>;
  readonly fieldLimits: FieldLimits;
}

/** Responds to a client. Both methods do nothing if the call has ended. */
export interface Responder {
  /** The client has cancelled the call, or its deadline has passed. */
  readonly isGone: boolean;
  succeed(message: Buffer, trailers?: Trailers): void;
  fail(status: CallStatus): void;
}

/** A call whose message has arrived. */
interface ActiveCall {
  readonly route: Route;
  readonly call: Responder;
  readonly connection: WaitObserver;
  readonly startedMs: number;
}

type UnadmittedRequest = Omit<GrpcRequest, 'ticket' | 'call'>;

const NO_BYTES = Buffer.alloc(0);
/** The methods that take a DtmRequest, whose field 3 is a nested message (proto/dtmgimp.proto). */
const TRANSACTION_METHODS: ReadonlySet<string> = new Set([
  'Submit',
  'Prepare',
  'Abort',
  'PrepareWorkflow',
]);
const OPTIONS_FIELDS: ReadonlySet<number> = new Set([3]);
const NO_FIELDS: ReadonlySet<number> = new Set();
const OWN_CALL = errorReply('OWN_CALL', ERROR_CODES.OWN_CALL.meaning);
const TOO_MANY_CALLS = errorReply(
  'OVERLOADED',
  'this node serves too many calls at the moment (api.inflightRequestsMax)',
  RETRY_LATER,
);
const UNDECODABLE = { code: Status.INTERNAL, message: 'Error deserializing request' };

function activeCallOf(route: Route, call: Responder, connection: WaitObserver): ActiveCall {
  return { route, call, connection, startedMs: systemClock.monotonicMs() };
}

export class DtmService {
  readonly #deps: DtmServiceDeps;
  readonly #pipeline: Pipeline;
  /** The routes by path. */
  readonly #routes: ReadonlyMap<string | undefined, Route>;

  constructor(limits: DtmServiceLimits, deps: DtmServiceDeps, pipeline: Pipeline) {
    this.#deps = deps;
    this.#pipeline = pipeline;
    const routeOf = (method: Method | StandaloneMethod, priority?: Priority): Route => {
      const codec = deps.service.definition[method.name];
      assert(codec !== undefined, `dtm's service has no method ${method.name}`);
      const messages = TRANSACTION_METHODS.has(method.name) ? OPTIONS_FIELDS : NO_FIELDS;
      return {
        method,
        api: method.name.toLowerCase(),
        path: codec.path,
        priority,
        codec,
        messageBytesMax: limits.bodyBytesMax,
        fieldLimits: { fieldsMax: limits.jsonValuesMax, messages },
      };
    };
    // Until its prefix has arrived, a message counts as small. `#admit` checks its limit again.
    const routes = [
      routeOf(deps.newGid),
      ...deps.methods.map((one) => ({
        ...routeOf(one, priorityOfBody(one, 0)),
        priorityOfLength: (bytes: number): Priority => priorityOfBody(one, bytes),
      })),
    ];
    this.#routes = new Map(routes.map((route) => [route.path, route]));
  }

  get paths(): readonly string[] {
    return [...this.#routes.values()].map(({ path }) => path);
  }

  priorityOf(path: string): Priority | undefined {
    return this.#routes.get(path)?.priority;
  }

  /** Reads and serves the call from its stream. Returns false if its path is not one of `paths`. */
  serve({ headers, connection }: CallHead, permit: Permit, stream: Http2Stream): boolean {
    const route = this.#routes.get(headers[':path']);
    if (route === undefined) return false;
    new UnaryCall({ stream, headers }, connection, route, (call, bytes) =>
      this.#received(activeCallOf(route, call, connection), bytes, headers, permit),
    ).begin();
    return true;
  }

  /** For a call of one of `paths`, whose message the gRPC library has read. */
  serveMessage(head: CallHead, permit: Permit, bytes: Buffer, call: Responder): void {
    const { headers, connection } = head;
    const route = this.#routes.get(headers[':path']);
    assert(route !== undefined, "it is no method of dtm's service");
    this.#received(activeCallOf(route, call, connection), bytes, headers, permit);
  }

  #received(active: ActiveCall, bytes: Buffer, headers: Headers, permit: Permit): void {
    const { method, codec, fieldLimits } = active.route;
    const isTooLarge = hasTooManyFields(bytes, fieldLimits);
    let message: never;
    try {
      // Typed `never`, because only the call's method knows the message's type.
      message = codec.requestDeserialize(isTooLarge ? NO_BYTES : bytes) as never;
    } catch {
      active.call.fail(UNDECODABLE);
      return;
    }
    if ('priority' in method) {
      const problem = isTooLarge
        ? `the message has more than ${fieldLimits.fieldsMax} fields`
        : undefined;
      this.#admit(active, { method, message, headers, permit }, bytes.length, problem);
    } else this.#succeed(active, method.handle(permit.actor));
  }

  #admit(
    active: ActiveCall,
    request: UnadmittedRequest,
    length: number,
    problem: string | undefined,
  ): void {
    const { admission } = this.#pipeline;
    const { method, message, headers, permit } = request;
    const { priority } = method;
    // Rejects a branch call that has looped back from a node. Checks only the user agent: a service
    // may forward all other metadata that it was called with, but its library overwrites that.
    if (isCallOfNode({ 'user-agent': headers['user-agent'] })) {
      this.#respond(active, request, OWN_CALL);
      return;
    }
    const gid = method.newGid?.(message);
    const refusal = gid === undefined ? undefined : this.#pipeline.shedEarly(permit, gid);
    if (refusal !== undefined) {
      this.#respond(active, request, refusal);
      return;
    }
    // Without a free slot, a small call is still read in an overflow slot, to see whether it just
    // waits, or may use the reserve (listener/admission.ts).
    const hasSlot = admission.enter(priority);
    if (!hasSlot && !(method.mayOverflow === true && admission.enterOverflow(length))) {
      this.#respond(active, request, TOO_MANY_CALLS);
      return;
    }
    const ticket = new AdmissionTicket(
      admission,
      hasSlot ? 'slot' : { bodyBytes: length },
      active.connection,
    );
    const hasCapacity = admission.tryReserveBytes(length, priorityOfBody(method, length));
    ticket.received();
    const finish = (reply: Reply<object>): void => {
      this.#pipeline.leave(ticket, hasCapacity ? length : 0);
      this.#respond(active, request, reply);
    };
    if (!hasCapacity) finish(TOO_MANY_BYTES);
    else if (problem !== undefined) finish(invalidReply(problem));
    else
      this.#pipeline.enqueue(
        { method, message, headers, permit, ticket, call: active.call },
        finish,
      );
  }

  #respond(active: ActiveCall, { method, message }: UnadmittedRequest, reply: Reply<object>): void {
    if (reply.kind === 'success') {
      this.#succeed(active, reply.value, successTrailers(reply));
      return;
    }
    const status = errorStatus(reply, method.invalid(message));
    active.call.fail(status);
    this.#recordResponse(active, status.code, status.errorCode);
  }

  #succeed(active: ActiveCall, value: object, trailers?: Trailers): void {
    active.call.succeed(active.route.codec.responseSerialize(value), trailers);
    this.#recordResponse(active, Status.OK, undefined);
  }

  #recordResponse(
    { route, startedMs }: ActiveCall,
    status: Status,
    code: string | undefined,
  ): void {
    const { logger, metrics } = this.#deps;
    const durationMs = systemClock.monotonicMs() - startedMs;
    if (logger.isDebugging?.()) {
      const fields = { op: route.method.name, status, code, durationMs: Math.round(durationMs) };
      logger.debug(fields, 'a gRPC response was sent');
    }
    const ok = status === Status.OK;
    metrics.callCompleted({ api: route.api, status: Status[status], ok, durationMs, code });
  }
}
