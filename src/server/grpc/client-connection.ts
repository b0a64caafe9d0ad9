// One client's connection to the gRPC port: its HTTP/2 session, streams, maximum age and keepalive.
// It reports its activity to the overload and flood protections that all connections share.

import type { Socket } from 'node:net';
import type { Cancel, Clock, Random } from '../../base/ports.ts';
import { type Headers, ServerSession } from '../http2/index.ts';
import type { Admission } from '../listener/admission.ts';
import type { Connections } from '../listener/listening.ts';
import type { WaitObserver } from '../listener/ticket.ts';
import type { CallPacer } from './call-pacer.ts';
import type { FloodGuard } from './flood-guard.ts';
import type { CallHead } from './protocol.ts';
import type { TransferHost, TransferLimits } from './transfer.ts';
import type { CallSession, CallStream, OpenSession } from './transport.ts';
import type { UnfinishedCalls } from './unfinished-calls.ts';

export interface ClientConnectionLimits extends TransferLimits {
  /** 0: no limit. */
  readonly grpcConnectionAgeMs: number;
  readonly headerBytesMax: number;
}

/** What all connections of the gRPC port share. */
export interface PortDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: ClientConnectionLimits;
  readonly admission: Admission;
  readonly connections: Connections<CallStream>;
  /** Closes connections that flood the port with frames outside any call. */
  readonly floodGuard: FloodGuard;
  /** Starts the calls of all connections fairly, a few in each event loop iteration. */
  readonly callPacer: CallPacer;
  readonly unfinished: UnfinishedCalls;
  readonly openSession: OpenSession;
  /** Ends a call whose headers are beyond the limits. */
  readonly oversized: (stream: CallStream) => void;
  /** Runs when `callPacer` starts the call, if its stream is still open. */
  readonly arrived: (head: CallHead) => void;
}

/**
 * The initial limit of concurrent streams. A client queues the calls beyond it, so a burst is paced
 * rather than refused. Calls that wait for their transaction's result would block that queue, so
 * the limit grows with their number, in steps of this size.
 */
const STREAMS_MAX = 500;
/** The maximum number of headers. With the default `headerBytesMax`, more would not fit anyway. */
export const HEADERS_MAX = 512;
const KEEPALIVE_MS = 60_000;
const KEEPALIVE_TIMEOUT_MS = 20_000;
const AGE_GRACE_MS = 60_000;
/** How long a client whose certificate is no longer trusted may delay the final GOAWAY. */
const RETIRE_WAIT_MS_MAX = 1_000;
/** Jitter in both directions, so that clients that connected together do not reconnect together. */
const AGE_JITTER = 0.1;
const REPEATED_HEADERS: ReadonlySet<string> = new Set([
  ...[':status', 'content-type', 'grpc-accept-encoding', 'grpc-encoding'],
  ...['grpc-status', 'assent-code'],
]);

export const openBuiltInSession: OpenSession = (socket, deps) =>
  new ServerSession(socket, { ...deps, repeatedHeaders: REPEATED_HEADERS });

export class ClientConnection implements TransferHost, WaitObserver {
  readonly limits: ClientConnectionLimits;
  readonly admission: Admission;
  readonly #socket: Socket;
  readonly #deps: PortDeps;
  readonly #session: CallSession;
  #addedStreams = 0;
  #waitingCount = 0;
  #isClosed = false;
  #isRetired = false;
  #cancelKeepalive: Cancel | undefined;
  readonly #timers: Cancel[] = [];

  /** `rawSocket`: the socket below TLS. */
  constructor(socket: Socket, rawSocket: Socket, deps: PortDeps) {
    const { clock, limits, connections, callPacer } = deps;
    this.limits = limits;
    this.admission = deps.admission;
    this.#socket = socket;
    this.#deps = deps;
    const session: CallSession = deps.openSession(socket, {
      clock,
      streamsMax: STREAMS_MAX,
      headersMax: HEADERS_MAX,
      headerBytesMax: limits.headerBytesMax,
      opened: (stream, headers) => this.#opened(stream, headers),
      oversized: (stream) => {
        this.requestAborted();
        deps.oversized(stream);
      },
      streamClosed: (stream) => connections.requestEnded(socket, stream),
      closed: () => {
        this.#isClosed = true;
        deps.unfinished.streamsAdded(-this.#addedStreams);
        callPacer.forget(session);
        this.#cancelKeepalive?.();
        for (const cancel of this.#timers) cancel();
      },
    });
    this.#session = session;
    deps.floodGuard.watch(socket, rawSocket);
    callPacer.watch(session);
    this.#pingLater();
    if (limits.grpcConnectionAgeMs === 0) return;
    const ageMs = limits.grpcConnectionAgeMs * (1 + AGE_JITTER * (2 * deps.random.next() - 1));
    this.#timers.push(clock.after(ageMs, () => this.goAway(AGE_GRACE_MS)));
  }

  /** Moves the client to a new connection. Its calls complete. Idempotent. */
  retire(): void {
    if (!this.#isRetired) this.#session.closeGracefully(RETIRE_WAIT_MS_MAX);
    this.#isRetired = true;
  }

  /**
   * Like `retire`, but aborts the calls after `graceMs`. A call that races with the GOAWAY is
   * served, since grpc-go does not resend a long message that was refused.
   */
  goAway(graceMs: number): void {
    this.#session.closeGracefully(graceMs / 2);
    this.#destroyAfter(graceMs);
  }

  waitBegan(): void {
    this.#waitingCount += 1;
    if (this.#isClosed || this.#waitingCount <= this.#addedStreams + STREAMS_MAX / 2) return;
    this.#addedStreams += STREAMS_MAX;
    this.#deps.unfinished.streamsAdded(STREAMS_MAX);
    this.#session.allowStreams(STREAMS_MAX + this.#addedStreams);
  }

  waitEnded(): void {
    this.#waitingCount -= 1;
  }

  messageBegan(): () => void {
    return this.#deps.unfinished.began(this.#session);
  }

  contentArrived(bytes: number): void {
    this.#deps.floodGuard.contentArrived(this.#socket, bytes);
  }

  /**
   * Reports a stream that closed mid-request: the client may still send bytes that nobody reads.
   */
  requestAborted(): void {
    this.#deps.floodGuard.callAborted(this.#socket);
  }

  #opened(stream: CallStream, headers: Headers): void {
    const { floodGuard, connections, callPacer, arrived } = this.#deps;
    const socket = this.#socket;
    floodGuard.callBegan(socket);
    if (stream.isClosed) return;
    connections.requestBegan(socket, stream);
    callPacer.schedule(this.#session, () => {
      if (!stream.isClosed) arrived({ socket, headers, stream, connection: this });
    });
  }

  #destroyAfter(delayMs: number): void {
    const session = this.#session;
    if (!session.isClosed)
      this.#timers.push(this.#deps.clock.after(delayMs, () => session.destroy()));
  }

  #pingLater(): void {
    const { clock } = this.#deps;
    this.#cancelKeepalive?.();
    this.#cancelKeepalive = clock.after(KEEPALIVE_MS, () => {
      this.#cancelKeepalive = clock.after(KEEPALIVE_TIMEOUT_MS, () => this.#session.destroy());
      this.#session.ping(() => this.#pingLater());
    });
  }
}
