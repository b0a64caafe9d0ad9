// An operator's pause, rate limit and concurrency limit for a target service or for one of its path
// prefixes, with the counters that enforce them. Pure: the time is passed in.

import { TokenBucket } from '../../shared/token-bucket.ts';
import type { CallRules } from '../execution/index.ts';
import { BURST_MS } from '../transaction/index.ts';

const NEVER = Number.POSITIVE_INFINITY;

/** Enforces an operator's pause and limits for one target service or path prefix. */
export class Gate {
  /** Empty for the whole target. */
  readonly prefix: string;
  rules: CallRules;
  inflight = 0;
  /** The capacity reserved for queued calls that were woken, and have not started yet. */
  reservedCount = 0;
  readonly rate = new Pace();
  /** Paces the backlog after a pause or an outage, so that it does not flood the service. */
  readonly release = new Pace();
  /** The theoretical arrival time after the last call, counting steps too (shared-budget.ts). */
  arrivalMs = 0;
  /** The same for the cluster's calls alone, at the half of the rate that they can claim. */
  halfRateArrivalMs = 0;
  /** Whether the cluster has started a call since a workflow step last held capacity. */
  isStepsTurn = false;

  constructor(rules: CallRules, prefix = '') {
    this.rules = rules;
    this.prefix = prefix;
  }

  /** The interval between two calls. 0: there is no rate limit. */
  get intervalMs(): number {
    return 1_000 / (this.rules.limits.callsPerSecond ?? NEVER);
  }

  get pausedUntilMs(): number {
    const { pause } = this.rules;
    return pause === null ? 0 : (pause.untilMs ?? NEVER);
  }

  get isLimited(): boolean {
    const { callsPerSecond, concurrency } = this.rules.limits;
    return callsPerSecond !== null || concurrency !== null;
  }

  /**
   * Whether a call that has waited since `sinceMs` is in the backlog of a pause or an outage.
   * Derived from replicated times, so that a new leader continues to drain the backlog at the same
   * rate.
   */
  isBacklog(sinceMs: number, nowMs: number): boolean {
    const untilMs = this.pausedUntilMs;
    return nowMs < untilMs || sinceMs <= Math.max(untilMs, this.rules.backMs);
  }
}

/** Spaces calls at a rate, with a short burst. */
class Pace {
  readonly #bucket = new TokenBucket();

  waitMs(count: number, perSecond: number, nowMs: number): number {
    const perMs = perSecond / 1_000;
    return this.#bucket.waitMs(count, perMs, 1 + BURST_MS * perMs, nowMs);
  }

  take(): void {
    this.#bucket.take();
  }
}
