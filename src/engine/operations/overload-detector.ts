// Decides whether a queue is an overload, and how much may then wait (admission-queue.ts AQ1). Pure.
//
// A burst arrives quickly, and its queue then shrinks. An overload is a backlog that still grows after a
// while, and needs long to drain at the rate at which it was served while its oldest request waited.
// Waiting for more evidence would be too late: every waiting client holds a connection, and accepting
// thousands of new connections leaves no time for transactions.

export interface Queued {
  readonly sinceMs: number;
  /** The detector's `admittedCount` when the request arrived. */
  readonly admittedBefore: number;
}

const WINDOW_MS = 200;
/** A backlog begins at this delay. Admissions come in waves, so only a gap of this length ends it. */
const BACKLOG = { delayMs: 100, gapMs: 1_000 };
/** Fractions of the time limit. A shorter delay would not measure the rate. */
const OVERLOAD = { duration: 3 / 8, delay: 1 / 8, drainTime: 3 / 4 };
/**
 * Refused clients retry after their backoff. So for a while after a long overload, a backlog need not last
 * to be another overload. A short overload does not count, or regular bursts would be refused for ever.
 */
const RELAPSE = { overloadMs: 5_000, withinMs: 10_000 };
/** A queue that sheds is as long as it can serve in `delayMs`. */
const SHEDDING = { delayMs: 60, lengthMin: 64 };
/** The overload has ended after this long without a refusal. */
const CALM_MS = 2_000;
/**
 * Refusals soon after the queue was idle are of a burst, and do not prolong the overload. Otherwise
 * regular bursts would overflow the short queue, and so keep it short, for ever.
 */
const BURST = { idleMs: 250, durationMs: 500 };

export class OverloadDetector {
  isShedding = false;
  admittedCount = 0;
  #backlog = { sinceMs: 0, seenAtMs: Number.NEGATIVE_INFINITY, peakLength: 0 };
  #shedAtMs = Number.NEGATIVE_INFINITY;
  #sheddingSinceMs = 0;
  #relapseUntilMs = Number.NEGATIVE_INFINITY;
  #absorbsUntilMs = Number.NEGATIVE_INFINITY;
  #queuedAtMs = 0;
  #idleAtMs = 0;
  #windowStartMs: number;
  #admittedBeforeWindow = 0;
  #hasShed = false;
  #admittedPerMs = 0;

  constructor(nowMs: number) {
    this.#windowStartMs = nowMs;
  }

  countAdmission(): void {
    this.admittedCount += 1;
  }

  countShed(): void {
    this.#hasShed = true;
  }

  /** The length of all queues together, of which each client gets its share. */
  get lengthMax(): number {
    if (!this.isShedding) return Number.POSITIVE_INFINITY;
    return Math.max(SHEDDING.lengthMin, this.#admittedPerMs * SHEDDING.delayMs);
  }

  /** `waitMsMax` is how long a request may queue. */
  observe(nowMs: number, oldest: Queued | undefined, length: number, waitMsMax: number): void {
    const delayMs = nowMs - (oldest?.sinceMs ?? nowMs);
    if (oldest !== undefined && this.#isOverloaded(nowMs, oldest, length, waitMsMax))
      this.shedFrom(nowMs);
    else if (nowMs - this.#shedAtMs >= CALM_MS) this.isShedding = false;
    if (delayMs > 0) this.#queuedAtMs = nowMs;
    else if (nowMs - this.#queuedAtMs >= BURST.idleMs) this.#idleAtMs = nowMs;
    if (this.#hasShed && nowMs - this.#idleAtMs >= BURST.durationMs) this.#shedAtMs = nowMs;
    if (this.isShedding && this.#shedAtMs - this.#sheddingSinceMs > RELAPSE.overloadMs)
      this.#relapseUntilMs = this.#shedAtMs + RELAPSE.withinMs;
    this.#hasShed = false;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#admittedPerMs = (this.admittedCount - this.#admittedBeforeWindow) / elapsedMs;
    this.#admittedBeforeWindow = this.admittedCount;
    this.#windowStartMs = nowMs;
  }

  #isOverloaded(nowMs: number, oldest: Queued, length: number, waitMsMax: number): boolean {
    const delayMs = nowMs - oldest.sinceMs;
    if (delayMs <= BACKLOG.delayMs) return false;
    const isNew = nowMs - this.#backlog.seenAtMs > BACKLOG.gapMs;
    const { sinceMs, peakLength } = isNew ? { sinceMs: nowMs, peakLength: 0 } : this.#backlog;
    this.#backlog = { sinceMs, seenAtMs: nowMs, peakLength: Math.max(peakLength, length) };
    const hasLasted =
      nowMs - sinceMs >= OVERLOAD.duration * waitMsMax || nowMs < this.#relapseUntilMs;
    if (nowMs < this.#absorbsUntilMs || !hasLasted || delayMs <= OVERLOAD.delay * waitMsMax)
      return false;
    // A queue that refuses requests cannot grow, and on a fast node it is full before it needs too long.
    if (this.#hasShed) return true;
    const drainMs = (length * delayMs) / (this.admittedCount - oldest.admittedBefore);
    return length > peakLength && drainMs > OVERLOAD.drainTime * waitMsMax;
  }

  shedFrom(nowMs: number): void {
    if (!this.isShedding) this.#sheddingSinceMs = nowMs;
    this.isShedding = true;
    this.#shedAtMs = nowMs;
  }

  /** Ends the shedding, and ignores the queue's length until then. */
  absorbUntil(untilMs: number): void {
    this.#absorbsUntilMs = untilMs;
    this.isShedding = false;
  }
}
