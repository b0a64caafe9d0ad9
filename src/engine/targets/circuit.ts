// A target's circuit breaker. It opens after consecutive failures to connect, and then lets one call
// at a time probe, with capped exponential backoff and jitter. Bad responses do not count: they
// have their own backoff. Pure: time and randomness are passed in.

import { backoffMs } from '../../base/backoff.ts';

/**
 * The delay before a change of a target's reachability is replicated. A target that goes down again
 * within this time of coming up keeps the start time of its earlier outage.
 */
export const DEBOUNCE_MS = 1_000;

export interface CircuitLimits {
  /** Consecutive failures to connect that open the circuit. */
  readonly circuitFailuresMax: number;
  readonly circuitDelayMsMin: number;
  readonly circuitDelayMsMax: number;
}

export class Circuit {
  readonly #limits: CircuitLimits;
  /** The least interval between probes, which grows with the number of targets that are down. */
  readonly #probeIntervalMs: () => number;
  #isOpen: boolean;
  #openedMs: number;
  #closedMs = 0;
  #failureCount = 0;
  #failedProbeCount = 0;
  #probeAtMs = 0;
  #isProbing = false;

  /** `openedMs`: when an earlier leader opened it. */
  constructor(limits: CircuitLimits, probeIntervalMs: () => number, openedMs: number | null) {
    this.#limits = limits;
    this.#probeIntervalMs = probeIntervalMs;
    this.#isOpen = openedMs !== null;
    this.#openedMs = openedMs ?? 0;
  }

  get state(): 'closed' | 'open' | 'halfOpen' {
    if (!this.#isOpen) return 'closed';
    return this.#isProbing ? 'halfOpen' : 'open';
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** When the circuit opened, or if it is closed, when it closed. */
  get sinceMs(): number {
    return this.#isOpen ? this.#openedMs : this.#closedMs;
  }

  /** The time until a call may start. Infinite while a probe connects. */
  waitMs(nowMs: number): number {
    if (!this.#isOpen) return 0;
    return this.#isProbing ? Number.POSITIVE_INFINITY : Math.max(0, this.#probeAtMs - nowMs);
  }

  callStarted(nowMs: number): void {
    if (!this.#isOpen) return;
    this.#isProbing = true;
    this.#probeAtMs = nowMs + this.#probeIntervalMs();
  }

  /** A call has ended without showing whether the target can be reached. */
  callWithdrawn(): void {
    this.#isProbing = false;
  }

  reached(nowMs: number): void {
    if (this.#isOpen) this.#closedMs = nowMs;
    this.#isOpen = false;
    this.#isProbing = false;
    this.#failureCount = 0;
    this.#failedProbeCount = 0;
  }

  /** `random` is uniform in [0, 1). */
  failedToConnect(nowMs: number, random: number): void {
    const { circuitFailuresMax, circuitDelayMsMin, circuitDelayMsMax } = this.#limits;
    if (this.#isOpen) {
      // A call from before the circuit opened says nothing new.
      if (!this.#isProbing) return;
      this.#isProbing = false;
      this.#failedProbeCount += 1;
    } else {
      this.#failureCount += 1;
      if (this.#failureCount < circuitFailuresMax) return;
      this.#isOpen = true;
      if (nowMs - this.#closedMs >= DEBOUNCE_MS) this.#openedMs = nowMs;
    }
    const delayMs = backoffMs(this.#failedProbeCount, circuitDelayMsMin, circuitDelayMsMax);
    this.#probeAtMs = nowMs + Math.max(delayMs * (0.5 + random / 2), this.#probeIntervalMs());
  }
}
