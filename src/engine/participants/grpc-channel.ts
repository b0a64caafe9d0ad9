// The connections of one gRPC target: one to each address of its name, and calls are spread over them.
//
// Owns: look-ups, connecting, and the calls that wait for a connection. Does not own: when a target that cannot be reached is tried
// again (the circuit breaker of target.ts), and how long a call may wait (grpc-call.ts).
// Invariant: a call that waits is handed a connection, or told that there is none, unless it is withdrawn.

import { isIP, type LookupFunction } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { Clock } from '../../raft/index.ts';
import { GrpcConnection } from './grpc-connection.ts';
import type { Connections } from './target.ts';

/** A name may have any number of addresses (P8). */
const CONNECTIONS_MAX = 16;
/** While some connections work, the others are tried again after this time, and the name is looked up for it. */
const MISSING_RETRY_MS = 5_000;
const TLS_PORT = 443;

export interface ChannelCall {
  /** `connection` takes a call now. */
  write(connection: GrpcConnection): void;
  /** No address of the target could be connected to. */
  notConnected(why: string): void;
}

export interface GrpcChannelParts {
  readonly clock: Clock;
  readonly lookup: LookupFunction;
  /** The same object until the certificates are replaced. Undefined: plain text. */
  readonly tls: () => ConnectionOptions | undefined;
  readonly answerBytesMax: number;
  readonly connectTimeoutMs: number;
  /** Ends the calls that run on the channel. */
  readonly breakOff: (channel: GrpcChannel, why: string) => void;
}

export class GrpcChannel implements Connections {
  readonly #parts: GrpcChannelParts;
  readonly #host: string;
  readonly #port: number;
  /** By address. Those that take no further call are not among them. */
  readonly #connections = new Map<string, GrpcConnection>();
  /** The same, in the order in which they take turns. */
  #turns: GrpcConnection[] = [];
  #nextTurn = 0;
  /** With which the connections were made. */
  #tls: ConnectionOptions | undefined;
  #waiting: ChannelCall[] = [];
  #isLookingUp = false;
  /** What a look-up finds is of no interest when the channel was closed since it began. */
  #closeCount = 0;
  /** Some address has no connection. */
  #isIncomplete = true;
  #retryAtMs = -Infinity;
  /** When its last call ended, in monotonic time. */
  usedAtMs = -Infinity;

  constructor(target: string, parts: GrpcChannelParts) {
    this.#parts = parts;
    const { hostname, port } = new URL(`grpc://${target}`);
    this.#host = hostname.replace(/^\[|\]$/g, '');
    this.#port = port === '' ? TLS_PORT : Number(port);
  }

  get isOpen(): boolean {
    return this.#connections.size > 0;
  }

  /** Some address of the service has spoken. */
  get isConnected(): boolean {
    return this.#turns.some(({ isConnected }) => isConnected);
  }

  /** Hands the call a connection. False: it waits for one. */
  take(call: ChannelCall): boolean {
    if (this.#tls !== this.#parts.tls()) {
      this.#tls = this.#parts.tls();
      for (const connection of [...this.#connections.values()]) connection.retire();
    }
    // Nobody waits for them any more, and this call would wait in vain.
    if (this.#waiting.length === 0 && !this.isConnected) this.giveUpConnecting();
    if (this.#isIncomplete) this.#connect();
    const connection = this.#waiting.length === 0 ? this.#nextFree() : undefined;
    if (connection === undefined) this.#waiting.push(call);
    else call.write(connection);
    return connection !== undefined;
  }

  /** The call no longer waits. */
  withdraw(call: ChannelCall): void {
    this.#waiting = this.#waiting.filter((other) => other !== call);
  }

  /** Those that have not spoken for so long are not waited for any longer. */
  giveUpConnecting(): void {
    const { clock, connectTimeoutMs } = this.#parts;
    const beforeMs = clock.monotonicMs() - connectTimeoutMs;
    for (const connection of [...this.#connections.values()]) {
      const isLate = !connection.isConnected && connection.beganAtMs <= beforeMs;
      if (isLate) connection.retire('Connect Timeout');
    }
  }

  async close(why?: string): Promise<void> {
    this.#closeCount += 1;
    if (why !== undefined) this.#parts.breakOff(this, why);
    this.#waiting = [];
    for (const connection of [...this.#connections.values()]) connection.retire();
  }

  #nextFree(): GrpcConnection | undefined {
    const count = this.#turns.length;
    for (let tried = 0; tried < count; tried += 1) {
      const connection = this.#turns[this.#nextTurn % count];
      this.#nextTurn = (this.#nextTurn + 1) % count;
      if (connection?.isFree === true) return connection;
    }
    return undefined;
  }

  #connect(): void {
    const { clock, lookup } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (this.#isLookingUp || (this.isConnected && nowMs < this.#retryAtMs)) return;
    this.#retryAtMs = nowMs + MISSING_RETRY_MS;
    if (isIP(this.#host) !== 0) {
      this.#connectTo([this.#host]);
      return;
    }
    this.#isLookingUp = true;
    const closeCount = this.#closeCount;
    lookup(this.#host, { all: true }, (error, found) => {
      this.#isLookingUp = false;
      if (this.#closeCount !== closeCount && this.#waiting.length === 0) return;
      if (error !== null) this.#failed(error.message);
      else
        this.#connectTo(typeof found === 'string' ? [found] : found.map(({ address }) => address));
    });
  }

  #connectTo(addresses: readonly string[]): void {
    const { clock, answerBytesMax } = this.#parts;
    const tls = this.#tls;
    const wanted = new Set(addresses.slice(0, CONNECTIONS_MAX));
    const unwanted = [...this.#connections].filter(([address]) => !wanted.has(address));
    for (const host of wanted) {
      if (this.#connections.has(host)) continue;
      const connection = new GrpcConnection({
        clock,
        host,
        port: this.#port,
        // The certificate must be for the name, which the connection would not know.
        tls: tls && (isIP(this.#host) === 0 ? { ...tls, servername: this.#host } : tls),
        answerBytesMax,
        free: () => this.#handOut(),
        ended: (ended, why) => this.#ended(host, ended, why),
      });
      this.#connections.set(host, connection);
      this.#turns.push(connection);
    }
    for (const [, connection] of unwanted) connection.retire();
    this.#isIncomplete = false;
  }

  #handOut(): void {
    while (this.#waiting.length > 0) {
      const connection = this.#nextFree();
      if (connection === undefined) return;
      this.#waiting.shift()?.write(connection);
    }
  }

  #ended(address: string, connection: GrpcConnection, why: string): void {
    this.#connections.delete(address);
    this.#turns = this.#turns.filter((other) => other !== connection);
    this.#isIncomplete = true;
    if (this.#waiting.length === 0) return;
    // It had worked until now, so calls that waited for a free place on it deserve a new one.
    if (connection.isConnected && !this.isConnected) this.#connect();
    else this.#failed(why);
  }

  /** There is nothing to wait for, unless another connection works. */
  #failed(why: string): void {
    if (this.isOpen) return;
    for (const call of this.#waiting.splice(0)) call.notConnected(why);
  }
}
