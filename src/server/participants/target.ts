// One target service (scheme, host and port, or a gRPC address): its call queue, circuit breaker
// and connections. The limits that all targets share are in target-table.ts.

import { backoffMs } from '../../base/backoff.ts';
import type { CallOutcome, TargetStatus } from '../../engine/targets/index.ts';
import { CallQueue } from './call-queue.ts';
import type { ParticipantsConfig } from './config.ts';
import type { PacedTask } from './fair-scheduler.ts';

/**
 * The calls of one target that may wait for a new connection. Thousands of connects at once would
 * overflow the service's listen backlog, and their TLS handshakes would delay each other until all
 * time out.
 */
export const CONNECTING_MAX = 128;

/** A call as its target sees it. */
export interface QueuedCall {
  readonly isSettled: boolean;
  /** True for the one call that a half-open circuit lets through. */
  probe: boolean;
  /** Dispatched, and not written yet. */
  isConnecting?: boolean;
  /** The URL path without its ids. The queue serves calls with different ones round-robin. */
  readonly routeName?: string | undefined;
  /** False once the leader's lease to call services has ended, or the call is withdrawn. */
  mayWrite(): boolean;
  /** Gives the call a connection. The call reports its release exactly once, by `slotFreed`. */
  dispatch(): void;
  /** Ends the call without writing it, because `mayWrite` has returned false. */
  refuseWrite(): void;
  /** The call left the queue without being dispatched. */
  refuse(outcome: Extract<CallOutcome, { kind: 'notSent' }>): void;
}

export interface Connections {
  /**
   * How many calls could be written now without a new connection. Absent: connects are not paced.
   */
  readonly idleCount?: number;
  /** Closes idle connections at once, and aborts busy ones with the error `why`. */
  close(why?: string): Promise<void>;
}

export class Target<T extends Connections, C extends QueuedCall> {
  readonly name: string;
  /** The key in the target table. Calls with a client certificate have a target of their own. */
  key: string;
  readonly circuit: Circuit;
  readonly connections: T;
  /** Sends calls from the queue. The senders of all targets take turns (fair-scheduler.ts). */
  readonly sender: PacedTask;
  inflightCount = 0;
  /**
   * The last call ended with neither a response nor a timeout, as on a broken connection. That
   * costs much CPU, so calls are started only a few at a time.
   */
  hasConnectionErrors = false;
  /** A logical timestamp for LRU eviction. */
  lastUse = 0;
  /** When the target last responded, or when its first call after being idle was sent. */
  lastResponseAtMs = 0;
  hasResponded = false;
  /** Since when the next call has waited for the global limit of calls in flight. */
  waitsSinceMs: number | undefined;
  /** Another pass over the queue is scheduled for the next event loop iteration. */
  isPumpDue = false;
  #connectingCount = 0;
  readonly #queue = new CallQueue<C>();

  constructor(name: string, limits: CircuitLimits, connections: T, send: () => void) {
    this.name = name;
    this.key = name;
    this.circuit = new Circuit(limits);
    this.connections = connections;
    this.sender = { target: name, proceed: send, isWaiting: false };
  }

  get queuedCount(): number {
    return this.#queue.size;
  }

  get isIdle(): boolean {
    return this.inflightCount === 0 && this.queuedCount === 0;
  }

  /** False: the next call stays queued until another one has its connection, or has ended. */
  get mayConnect(): boolean {
    const beyond = this.#connectingCount - CONNECTING_MAX;
    return beyond < 0 || beyond < (this.connections.idleCount ?? Infinity);
  }

  beginConnecting(call: C): void {
    call.isConnecting = true;
    this.#connectingCount += 1;
  }

  /** The call has been written, or never will be. Idempotent. */
  endConnecting(call: C): void {
    if (call.isConnecting === true) this.#connectingCount -= 1;
    call.isConnecting = false;
  }

  enqueue(call: C): void {
    this.#queue.add(call, call.routeName);
  }

  dequeue(): C | undefined {
    return this.#queue.take();
  }

  status(): TargetStatus {
    return {
      target: this.name,
      inflight: this.inflightCount,
      queued: this.queuedCount,
      circuit: this.circuit.kind,
      retryAtMs: this.circuit.retryAtMs,
    };
  }
}

// ------------------------------------------------------------------------------------------------
// The circuit breaker opens after consecutive connect failures, and then lets one call probe, with
// capped exponential backoff and jitter. Bad responses do not count: they have their own backoff.
// Pure: time and randomness are passed in.

type CircuitLimits = Pick<
  ParticipantsConfig,
  'circuitFailuresMax' | 'circuitDelayMsMin' | 'circuitDelayMsMax'
>;

type State =
  | { readonly kind: 'closed'; readonly failureCount: number }
  | { readonly kind: 'open'; readonly openCount: number; readonly retryAtMs: number }
  | { readonly kind: 'halfOpen'; readonly openCount: number };

export class Circuit {
  readonly #limits: CircuitLimits;
  #state: State = { kind: 'closed', failureCount: 0 };

  constructor(limits: CircuitLimits) {
    this.#limits = limits;
  }

  get kind(): 'closed' | 'open' | 'halfOpen' {
    return this.#state.kind;
  }

  get retryAtMs(): number | undefined {
    return this.#state.kind === 'open' ? this.#state.retryAtMs : undefined;
  }

  /** 0: a call may be sent now; otherwise how long to wait. Changes nothing. */
  waitMs(nowMs: number): number {
    switch (this.#state.kind) {
      case 'closed':
        return 0;
      case 'open':
        return Math.max(0, this.#state.retryAtMs - nowMs);
      case 'halfOpen':
        return this.#limits.circuitDelayMsMin;
    }
  }

  /** A call is being sent. True: it is the probe. */
  sending(): boolean {
    if (this.#state.kind !== 'open') {
      return false;
    }
    this.#state = { kind: 'halfOpen', openCount: this.#state.openCount };
    return true;
  }

  /** The circuit breaker's probe was cancelled without a result. */
  probeCancelled(nowMs: number): void {
    if (this.#state.kind === 'halfOpen') {
      this.#state = { kind: 'open', openCount: this.#state.openCount, retryAtMs: nowMs };
    }
  }

  reached(): void {
    if (this.#state.kind !== 'closed' || this.#state.failureCount > 0) {
      this.#state = { kind: 'closed', failureCount: 0 };
    }
  }

  /** True: this failure opened the circuit. `random` is uniform in [0, 1). */
  failedToConnect(nowMs: number, probe: boolean, random: number): boolean {
    const state = this.#state;
    if (state.kind === 'closed') {
      const failureCount = state.failureCount + 1;
      if (failureCount < this.#limits.circuitFailuresMax) {
        this.#state = { kind: 'closed', failureCount };
        return false;
      }
      this.#open(1, nowMs, random);
      return true;
    }
    if (state.kind === 'halfOpen' && probe) {
      this.#open(state.openCount + 1, nowMs, random);
      return true;
    }
    // The call was made before the circuit opened, so this says nothing new.
    return false;
  }

  #open(openCount: number, nowMs: number, random: number): void {
    const { circuitDelayMsMin, circuitDelayMsMax } = this.#limits;
    const delayMs =
      backoffMs(openCount - 1, circuitDelayMsMin, circuitDelayMsMax) * (0.5 + random / 2);
    this.#state = { kind: 'open', openCount, retryAtMs: nowMs + delayMs };
  }
}
