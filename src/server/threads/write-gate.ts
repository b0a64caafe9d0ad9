// Tells the TLS threads, through shared memory, and the sockets of HTTP/2 whether a request to a service may still be
// written. Two things must hold: the leader's dispatch lease (docs/reference/glossary.md) has not expired,
// and the egress policy is still the one that allowed the request.

import { performance } from 'node:perf_hooks';

const POLICY_VERSION_CELL = 0;
const LEASE_END_CELL = 1;
/**
 * The lease's end in wall-clock time too, because the monotonic clock stops while a VM is suspended
 * (raft/node/lease.ts).
 */
const LEASE_END_WALL_CELL = 2;

/** Monotonic, and the same in all threads. */
export function sharedNowMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

/**
 * Shared memory that tells socket threads whether a request to a service may still be sent. The
 * gate is closed until `leaseChanged` reports a lease.
 */
export class WriteGate {
  readonly memory: SharedArrayBuffer;
  /** Valid only in the main thread. Each request carries the version that allowed it. */
  policyVersion = 0;
  readonly #cells: BigInt64Array;

  constructor(memory = new SharedArrayBuffer(24)) {
    this.memory = memory;
    this.#cells = new BigInt64Array(memory);
  }

  /** `untilMs`: by the monotonic clock of the calling thread. */
  leaseChanged(untilMs: number): void {
    // The clocks are read in this order so that a stall in between can only shorten the lease.
    const nowMs = sharedNowMs();
    const wallMs = Date.now();
    const remainingMs = Math.min(untilMs - performance.now(), Number.MAX_SAFE_INTEGER);
    const endOf = (startMs: number): bigint =>
      remainingMs > 0 ? BigInt(Math.floor(startMs + remainingMs)) : 0n;
    Atomics.store(this.#cells, LEASE_END_CELL, endOf(nowMs));
    Atomics.store(this.#cells, LEASE_END_WALL_CELL, endOf(wallMs));
  }

  policyChanged(): void {
    this.policyVersion += 1;
    Atomics.store(this.#cells, POLICY_VERSION_CELL, BigInt(this.policyVersion));
  }

  admits(policyVersion: number): boolean {
    return (
      Number(Atomics.load(this.#cells, POLICY_VERSION_CELL)) === policyVersion &&
      sharedNowMs() < Atomics.load(this.#cells, LEASE_END_CELL) &&
      Date.now() < Atomics.load(this.#cells, LEASE_END_WALL_CELL)
    );
  }
}
