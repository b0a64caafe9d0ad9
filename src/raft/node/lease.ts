// The dispatch lease is the time for which a leader may call services, counted from a heartbeat
// round that a quorum has acknowledged. This file checks it against the wall clock: the monotonic
// clock stops while a VM is suspended, so an expired lease could still look valid.
//
// Invariant: once the two clocks diverge, no round that was sent earlier gives a lease. The lease
// is valid again when a quorum has acknowledged a later round.

import type { MonotonicMs, WallMs } from '../core/index.ts';

export interface ClockReading {
  readonly monotonicMs: MonotonicMs;
  readonly wallMs: WallMs;
}

/** Checks the leader's lease for calling services, which is void once its two clocks diverge. */
export class DispatchLease {
  readonly #divergenceMsMax: number;
  /** The longest lease that a round can give, counted from when it was sent. */
  readonly #leaseMsMax: number;
  #anchor: ClockReading;
  #invalidUntilMs: MonotonicMs = Number.NEGATIVE_INFINITY;

  constructor(start: ClockReading, limits: { divergenceMsMax: number; leaseMsMax: number }) {
    this.#anchor = start;
    this.#divergenceMsMax = limits.divergenceMsMax;
    this.#leaseMsMax = limits.leaseMsMax;
  }

  /** Called when a heartbeat round is sent. Later readings are compared with this one. */
  roundSent(now: ClockReading): void {
    this.#check(now);
    this.#anchor = now;
  }

  valid(now: ClockReading, leaseUntilMs: MonotonicMs): boolean {
    this.#check(now);
    return now.monotonicMs < leaseUntilMs && leaseUntilMs > this.#invalidUntilMs;
  }

  #check(now: ClockReading): void {
    const wallAdvanceMs = now.wallMs - this.#anchor.wallMs;
    const advanceMs = now.monotonicMs - this.#anchor.monotonicMs;
    if (Math.abs(wallAdvanceMs - advanceMs) <= this.#divergenceMsMax) return;
    this.#invalidUntilMs = now.monotonicMs + this.#leaseMsMax;
    this.#anchor = now;
  }
}
