// One client's connection to the gRPC port, from its first frame to its GOAWAY. It reports its
// activity to the overload and flood protections that all connections share.
//
// Each connection has a grpc-js server of its own. That is how an interceptor learns its call's
// socket, which access control needs, and how one connection can be closed gracefully.

import assert from 'node:assert';
import type { Socket } from 'node:net';
import {
  type ConnectionInjector,
  type Metadata,
  Server,
  ServerCredentials,
  status as Status,
} from '@grpc/grpc-js';
import type { Cancel, Clock, Random } from '../../base/ports.ts';
import type { Admission } from '../listener/admission.ts';
import type { Connections } from '../listener/listening.ts';
import { type ArrivalHost, type ArrivalLimits, ArrivingRequests } from './arriving-requests.ts';
import type { FloodGuard } from './flood-guard.ts';
import { oversizedError, takeMetadata } from './metadata.ts';
import type { ReadPacer } from './read-pacer.ts';
import { Relay } from './relay.ts';
import { type CallHost, ServedCall, type ServedMethod } from './served-call.ts';
import type { CallStatus } from './status.ts';
import type { UnfinishedCalls } from './unfinished-calls.ts';

export interface ClientConnectionLimits extends ArrivalLimits {
  /** 0: no limit. */
  readonly grpcConnectionAgeMs: number;
  readonly headerBytesMax: number;
  readonly sendTimeoutMs: number;
}

/** What all connections of the gRPC port share. */
export interface PortDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: ClientConnectionLimits;
  readonly admission: Admission;
  readonly connections: Connections<ClientConnection>;
  readonly floodGuard: FloodGuard;
  readonly pacer: ReadPacer;
  readonly unfinished: UnfinishedCalls;
  /** By path. */
  readonly methods: ReadonlyMap<string, ServedMethod>;
  readonly addServices: (server: Server) => void;
  /** Accepts or rejects the call. A handler later gets the same `metadata`. */
  readonly authorize: (call: ServedCall, metadata: Metadata) => void;
  /** Counts a request that reaches no handler. */
  readonly rejected: (status: CallStatus) => void;
}

/**
 * A connection's stream limit is this much above the port's limit of waiting calls. The client
 * queues any further calls.
 */
const STREAMS_MAX = 500;
/**
 * nghttp2 fails a connection at its 1,000th stream reset in a burst. So after this many, the client
 * is asked to connect again.
 */
const RESETS_MAX = 400;
const KEEPALIVE_MS = 60_000;
const KEEPALIVE_TIMEOUT_MS = 20_000;
const GRACE_MS = 60_000;
/** How long a client that has to leave may still begin calls. */
const RETIRE_MS = 1_000;
/** Jitter in both directions, so that clients that connected together do not reconnect together. */
const AGE_JITTER = 0.1;
const CLOSING = {
  code: Status.UNAVAILABLE,
  message: 'the connection is closing; nothing was done',
};

export class ClientConnection implements ArrivalHost, CallHost {
  readonly socket: Socket;
  readonly clock: Clock;
  readonly admission: Admission;
  readonly sendTimeoutMs: number;
  readonly #deps: PortDeps;
  readonly #requests: ArrivingRequests;
  readonly #relay: Relay;
  readonly #injector: ConnectionInjector;
  /** The calls that are authorized to run transactions, and whose request is not complete. */
  readonly #authorized = new Set<ServedCall>();
  readonly #timers: Cancel[] = [];
  #callCount = 0;
  #resetCount = 0;
  #state: 'open' | 'announced' | 'closing' = 'open';
  #isRetired = false;
  #isOverdue = false;

  /** `rawSocket`: the socket below TLS. */
  constructor(socket: Socket, rawSocket: Socket, deps: PortDeps) {
    const { clock, limits, admission } = deps;
    this.socket = socket;
    this.clock = clock;
    this.admission = admission;
    this.sendTimeoutMs = limits.sendTimeoutMs;
    this.#deps = deps;
    this.#requests = new ArrivingRequests(deps, this);
    this.#relay = new Relay(socket, this.#requests, deps);
    this.#injector = this.#createServer().createConnectionInjector(
      ServerCredentials.createInsecure(),
    );
    this.#injector.injectConnection(this.#relay);
    // What waits for its turn is not counted yet.
    deps.floodGuard.watch(socket, () => rawSocket.bytesRead - socket.readableLength);
    socket.once('close', () => {
      this.#requests.closed();
      for (const cancel of this.#timers) cancel();
    });
    if (limits.grpcConnectionAgeMs === 0) return;
    const ageMs = limits.grpcConnectionAgeMs * (1 + AGE_JITTER * (2 * deps.random.next() - 1));
    this.#after(ageMs, () => this.goAway(GRACE_MS));
  }

  #createServer(): Server {
    const { limits, admission, methods, addServices } = this.#deps;
    const server = new Server({
      'grpc.max_receive_message_length': limits.bodyBytesMax,
      'grpc.max_concurrent_streams': STREAMS_MAX + admission.waitingMax,
      'grpc.keepalive_time_ms': KEEPALIVE_MS,
      'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
      'grpc.enable_channelz': 0,
      interceptors: [
        ({ path }, next) => {
          const method = methods.get(path);
          assert(method !== undefined, 'a method has no rule of access');
          return new ServedCall(next, method, this);
        },
      ],
    });
    addServices(server);
    return server;
  }

  /** Moves the client to a new connection. Its calls complete. Idempotent. */
  retire(): void {
    if (!this.#isRetired) this.#closeGracefully(RETIRE_MS);
    this.#isRetired = true;
  }

  /**
   * Like `retire`, but aborts the calls after `graceMs`. A call that races with the GOAWAY is
   * served, since grpc-go does not resend a long message that was refused.
   */
  goAway(graceMs: number, noticeMs = graceMs / 2): void {
    this.#closeGracefully(noticeMs);
    this.#after(graceMs, () => this.destroy());
  }

  destroy(): void {
    this.#relay.destroy();
  }

  // What the arriving requests report.

  messageBegan(): () => void {
    return this.#deps.unfinished.began(this);
  }

  callBegan(): void {
    this.#deps.floodGuard.callBegan(this.socket);
  }

  contentArrived(bytes: number): void {
    this.#deps.floodGuard.contentArrived(this.socket, bytes);
  }

  streamReset(): void {
    this.#resetCount += 1;
    if (this.#resetCount === RESETS_MAX) this.retire();
  }

  overdue(): void {
    if (!this.#isOverdue) this.goAway(GRACE_MS, RETIRE_MS);
    this.#isOverdue = true;
  }

  // What the calls report.

  began(call: ServedCall, metadata: Metadata, problem: CallStatus | undefined): void {
    const { limits, connections, floodGuard, authorize } = this.#deps;
    this.#callCount += 1;
    if (this.#callCount === 1) connections.requestBegan(this.socket, this);
    const isClaimed = this.#requests.claim(call);
    const { headers, excessBytes } = takeMetadata(
      metadata,
      call.method.path,
      limits.headerBytesMax,
    );
    if (excessBytes > 0) floodGuard.charge(this.socket, excessBytes);
    if (problem !== undefined) call.reject(problem);
    else if (headers === undefined) call.reject(oversizedError(limits.headerBytesMax));
    else if (this.#state === 'closing' || !isClaimed) call.reject(CLOSING);
    else {
      call.headers = headers;
      authorize(call, metadata);
    }
  }

  rejected(status: CallStatus): void {
    this.#deps.rejected(status);
  }

  accepted(call: ServedCall): void {
    if (call.method.admissionRule === undefined) return;
    this.#authorized.add(call);
    this.#deps.unfinished.callsAdded(1);
  }

  arrived(call: ServedCall): void {
    if (this.#authorized.delete(call)) this.#deps.unfinished.callsAdded(-1);
  }

  ended(call: ServedCall): void {
    this.arrived(call);
    this.#callCount -= 1;
    if (this.#callCount > 0) return;
    this.#deps.connections.requestEnded(this.socket, this);
    if (this.#state === 'closing') this.#close();
  }

  /** Takes new calls for another `noticeMs`, and closes when the last call has ended. */
  #closeGracefully(noticeMs: number): void {
    if (this.#state === 'open') {
      this.#state = 'announced';
      this.#relay.announceShutdown();
    }
    this.#after(noticeMs, () => {
      this.#state = 'closing';
      if (this.#callCount === 0) this.#close();
    });
  }

  /** Not while calls run: grpc-js would abort them at its next keepalive. */
  #close(): void {
    // Deferred, because Node sends the trailers of the last call in the next iteration.
    this.clock.defer(() => this.#injector.destroy());
    this.#relay.linger();
  }

  #after(delayMs: number, run: () => void): void {
    if (!this.socket.destroyed) this.#timers.push(this.clock.after(delayMs, run));
  }
}
