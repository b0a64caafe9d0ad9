// A node's gRPC port. It accepts the sockets and terminates TLS, and hands each authorized call to
// our own implementation of dtm's service, or else to the gRPC library. With the setting
// `api.stack: libraries`, the library gets whole connections and all calls.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server as NetServer, type Socket } from 'node:net';
import { systemClock, systemRandom } from '../../base/system.ts';
import { NO_ROUTE, ruleOf } from '../access/index.ts';
import { Http2Stream } from '../http2/index.ts';
import type { RouteRule } from '../listener/access-control.ts';
import type { AdmissionLimits } from '../listener/admission.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import { BACKLOG, Connections } from '../listener/listening.ts';
import { type PipelineDeps, RequestPipeline } from '../listener/pipeline.ts';
import type { Reply } from '../listener/reply.ts';
import { Handshakes, type PortTls } from '../tls/index.ts';
import { CallPacer } from './call-pacer.ts';
import {
  ClientConnection,
  type ClientConnectionLimits,
  HEADERS_MAX,
  openBuiltInSession,
  type PortDeps,
} from './client-connection.ts';
import { DtmService, type DtmServiceDeps, type DtmServiceLimits } from './dtm-service.ts';
import { readFirstBytes } from './first-bytes.ts';
import { FloodGuard } from './flood-guard.ts';
import { type LibraryService, LibraryServices } from './library-services.ts';
import { type CallHead, type GrpcRequest, grpcProtocol } from './protocol.ts';
import { checkHeaders } from './request-checks.ts';
import { sendStatus } from './status.ts';
import type { CallStream } from './transport.ts';
import { UnfinishedCalls } from './unfinished-calls.ts';

export interface GrpcServerLimits
  extends AdmissionLimits,
    ClientConnectionLimits,
    DtmServiceLimits {
  readonly stack: 'builtin' | 'libraries';
  readonly connectionsMax: number;
  readonly headersTimeoutMs: number;
}

export interface GrpcServerDeps extends PipelineDeps, DtmServiceDeps {
  /** Undefined: plaintext. */
  readonly tls: PortTls | undefined;
  /** Named in the error for clients that send HTTP/1 to this port. */
  readonly httpPort: number;
  /** The services besides dtm's: health and reflection. */
  readonly others: readonly LibraryService[];
  /** Called on close, to end streams that would keep their connections open forever. */
  readonly closing: () => void;
}

/** For connections that do not close by themselves after their last response. */
const CLOSE_GRACE_MS = 200;

export class GrpcServer {
  readonly #deps: GrpcServerDeps;
  readonly #pipeline: RequestPipeline<CallHead, GrpcRequest, Reply<object>>;
  /** The access rules by path. */
  readonly #rules: ReadonlyMap<string | undefined, RouteRule>;
  readonly #dtm: DtmService;
  readonly #library: LibraryServices;
  readonly #listener: NetServer;
  readonly #connections: Connections<CallStream>;
  readonly #floodGuard: FloodGuard;
  readonly #portDeps: PortDeps;
  /** The value is undefined until the socket's HTTP/2 session begins. */
  readonly #sockets = new Map<Socket, ClientConnection | undefined>();
  readonly #handshakes: Handshakes | undefined;
  #allClosed: (() => void) | undefined;

  constructor(limits: GrpcServerLimits, deps: GrpcServerDeps) {
    this.#deps = deps;
    this.#pipeline = new RequestPipeline(limits, deps, grpcProtocol(deps.logger));
    const { admission } = this.#pipeline;
    this.#connections = new Connections(limits);
    this.#floodGuard = new FloodGuard(limits.headerBytesMax);
    this.#dtm = new DtmService(limits, deps, this.#pipeline);
    const others = deps.others.flatMap(({ service }) => Object.values(service.definition));
    const paths = [...this.#dtm.paths, ...others.map(({ path }) => path)];
    this.#rules = new Map(paths.map((path) => [path, ruleOf('gRPC', path)]));
    this.#library = new LibraryServices(this.#dtm, deps.others, limits.bodyBytesMax);
    this.#portDeps = {
      clock: systemClock,
      random: systemRandom,
      limits,
      admission,
      connections: this.#connections,
      floodGuard: this.#floodGuard,
      callPacer: new CallPacer(systemClock),
      unfinished: new UnfinishedCalls(systemClock, admission.waitingMax),
      openSession:
        limits.stack === 'libraries'
          ? (socket, sessionDeps) => this.#library.openSession(socket, sessionDeps)
          : openBuiltInSession,
      oversized: (stream) => this.#refuseHeaders(stream, limits.headerBytesMax),
      arrived: (head) => this.#arrived(head),
    };
    this.#handshakes =
      deps.tls &&
      new Handshakes(deps.tls, {
        protocol: { ALPNProtocols: ['h2'] },
        timeoutMs: limits.headersTimeoutMs,
        explain: () => undefined,
        secured: (socket, rawSocket) => {
          this.#connections.forget(rawSocket);
          if (this.#track(socket)) {
            this.#sockets.delete(rawSocket);
            this.#begin(socket, rawSocket);
          }
          return () => this.#sockets.get(socket)?.retire();
        },
      });
    this.#listener = createServer({ noDelay: true }, (socket) =>
      this.#accept(socket, limits.receiveTimeoutMs),
    );
    deps.metrics.observeGrpc({
      requests: () => admission.requests,
      waiting: () => admission.waiting,
      bytes: () => admission.bytes,
      connections: () => this.#sockets.size,
    });
  }

  async listen(address: { readonly host: string; readonly port: number }): Promise<AddressInfo> {
    this.#listener.listen(address.port, address.host, BACKLOG);
    await once(this.#listener, 'listening');
    const bound = this.#listener.address();
    if (bound === null || typeof bound === 'string') throw new Error('not bound to a port');
    return bound;
  }

  /** Sends GOAWAY, and waits up to `waitMs` for clients to leave. Calls get `moreMs` more. */
  async drainConnections(waitMs: number, moreMs: number): Promise<void> {
    this.#goAway(waitMs + moreMs);
    await this.#connectionsClosed(waitMs);
  }

  /** Sends GOAWAY, and waits up to `timeoutMs` for calls to end. Returns how many remain. */
  drain(timeoutMs: number): Promise<number> {
    this.#goAway(timeoutMs);
    return this.#pipeline.drain(timeoutMs);
  }

  async close(): Promise<void> {
    this.#deps.closing();
    this.#goAway(CLOSE_GRACE_MS);
    await this.#connectionsClosed(CLOSE_GRACE_MS);
    this.#library.close();
    for (const socket of this.#sockets.keys()) socket.destroy();
    await this.#connectionsClosed(CLOSE_GRACE_MS);
  }

  /** Stops accepting, sends GOAWAY, and closes the connections after `graceMs`. */
  #goAway(graceMs: number): void {
    this.#listener.close();
    this.#handshakes?.close();
    for (const connection of this.#sockets.values()) connection?.goAway(graceMs);
  }

  #accept(socket: Socket, timeoutMs: number): void {
    if (!this.#track(socket)) return;
    const { httpPort } = this.#deps;
    const accept = () => this.#begin(socket, socket);
    this.#floodGuard.admit(socket, () => {
      if (!this.#listener.listening) socket.destroy();
      else if (this.#handshakes === undefined)
        readFirstBytes(socket, { httpPort, timeoutMs, accept });
      else this.#handshakes.accept(socket);
    });
  }

  /** Tracks a socket. False: the port is full, and the socket was closed. */
  #track(socket: Socket): boolean {
    if (!this.#connections.accept(socket)) return false;
    this.#sockets.set(socket, undefined);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      if (this.#sockets.size === 0) this.#allClosed?.();
    });
    // Ignored, because a broken connection also ends its calls, which handle that.
    socket.on('error', () => undefined);
    return true;
  }

  /** Starts HTTP/2 on `socket`. `rawSocket` is its TCP socket, or without TLS the same. */
  #begin(socket: Socket, rawSocket: Socket): void {
    if (!socket.destroyed)
      this.#sockets.set(socket, new ClientConnection(socket, rawSocket, this.#portDeps));
  }

  #arrived(head: CallHead): void {
    const rule = this.#rules.get(head.headers[':path']) ?? NO_ROUTE;
    this.#pipeline.authorize(rule, head, (permit) => {
      const { stream, headers, connection } = head;
      if (stream.isClosed) return;
      const problem = checkHeaders(headers);
      if (problem !== undefined) {
        connection.requestAborted();
        sendStatus(stream, problem);
      } else if (!(stream instanceof Http2Stream && this.#dtm.serve(head, permit, stream))) {
        this.#library.serve(head, permit);
      }
    });
  }

  /**
   * Rejects oversized headers with a gRPC status, because proxies turn a stream reset into an error
   * that clients retry.
   */
  #refuseHeaders(stream: CallStream, bytesMax: number): void {
    const errorCode = 'HEADERS_TOO_LARGE';
    const message = `the metadata must be at most ${HEADERS_MAX} fields and ${bytesMax} bytes`;
    sendStatus(stream, { code: ERROR_CODES[errorCode].grpc, message, errorCode });
    this.#deps.metrics.requestRejected(errorCode);
  }

  async #connectionsClosed(timeoutMs: number): Promise<void> {
    if (this.#sockets.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, timeoutMs);
      this.#allClosed = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
