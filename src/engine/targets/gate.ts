// An operator's pause and limits for a target or for a path prefix, with the counts that they limit.
// Pure: the time is passed in.

import type { CallRules } from '../execution/index.ts';

const NEVER = Number.POSITIVE_INFINITY;
/** A rate may catch up by this much, because timers are late. */
const BURST_MS = 50;

export class Gate {
  rules: CallRules;
  inflight = 0;
  invitedCount = 0;
  readonly rate = new Bucket();
  readonly release = new Bucket();

  constructor(rules: CallRules) {
    this.rules = rules;
  }

  get pausedUntilMs(): number {
    const { pause } = this.rules;
    return pause === null ? 0 : (pause.untilMs ?? NEVER);
  }

  get isLimited(): boolean {
    const { callsPerSecond, concurrency } = this.rules.limits;
    return callsPerSecond !== null || concurrency !== null;
  }

  /** Derived from replicated times, so that a new leader continues a release at the same rate. */
  isBacklog(sinceMs: number, nowMs: number): boolean {
    const untilMs = this.pausedUntilMs;
    return nowMs < untilMs || sinceMs <= Math.max(untilMs, this.rules.backMs);
  }
}

/** A token bucket whose rate may change at any time. */
class Bucket {
  #tokens = NEVER;
  #filledMs = 0;

  waitMs(count: number, perSecond: number, nowMs: number): number {
    const perMs = perSecond / 1_000;
    const capacity = 1 + BURST_MS * perMs;
    this.#tokens = Math.min(capacity, this.#tokens + Math.max(0, nowMs - this.#filledMs) * perMs);
    this.#filledMs = nowMs;
    return count > capacity ? NEVER : Math.max(0, count - this.#tokens) / perMs;
  }

  take(): void {
    this.#tokens -= 1;
  }
}
