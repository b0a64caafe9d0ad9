// Tells the socket threads, through shared memory, whether a request to a service may still be
// written. Two things must hold: the leader's dispatch lease (the time for which it may call
// services) has not expired, and the egress policy is still the one that allowed the request.

import { performance } from 'node:perf_hooks';

const POLICY_VERSION = 0;
const UNTIL_MS = 1;
/**
 * The lease's end in wall-clock time too, because the monotonic clock stops while a VM is suspended
 * (raft/node/lease.ts).
 */
const UNTIL_WALL_MS = 2;

/** Monotonic, and the same in all threads. */
export function sharedNowMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

/** The gate is closed until `leaseChanged` reports a lease. */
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
    const leftMs = Math.min(untilMs - performance.now(), Number.MAX_SAFE_INTEGER);
    const endOf = (startMs: number): bigint =>
      leftMs > 0 ? BigInt(Math.floor(startMs + leftMs)) : 0n;
    Atomics.store(this.#cells, UNTIL_MS, endOf(nowMs));
    Atomics.store(this.#cells, UNTIL_WALL_MS, endOf(wallMs));
  }

  policyChanged(): void {
    this.policyVersion += 1;
    Atomics.store(this.#cells, POLICY_VERSION, BigInt(this.policyVersion));
  }

  admits(policyVersion: number): boolean {
    return (
      Number(Atomics.load(this.#cells, POLICY_VERSION)) === policyVersion &&
      sharedNowMs() < Atomics.load(this.#cells, UNTIL_MS) &&
      Date.now() < Atomics.load(this.#cells, UNTIL_WALL_MS)
    );
  }
}
