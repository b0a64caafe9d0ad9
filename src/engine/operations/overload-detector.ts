// Decides whether a queue is an overload, and how much may then wait (admission-queue.ts). Pure.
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
/** A queue with more delay is a backlog. */
const BACKLOG_DELAY_MS = 100;
/**
 * When a backlog counts as an overload, in fractions of the time limit: its age, its delay and its
 * time to drain. A shorter delay would be too short to measure the rate of admissions.
 */
const OVERLOAD = { duration: 3 / 8, delay: 1 / 8, drainTime: 3 / 4 };
/**
 * Rejected clients retry after their backoff. So for this long after an overload, any backlog that
 * still grows is shed. Such a relapse never extends this time, or regular bursts would be rejected for ever.
 */
const RELAPSE_WITHIN_MS = 30_000;
/** While shedding, the queue is limited to the requests that can be served in `delayMs`. */
const SHEDDING = { delayMs: 60, lengthMin: 64 };
/** The overload has ended after this long without a rejection. */
const CALM_MS = 2_000;
/**
 * Rejections soon after the queue was idle are of a burst, and do not prolong the overload. Otherwise
 * regular bursts would overflow the short queue, and so keep it short, for ever.
 */
const BURST = { idleMs: 250, durationMs: 500 };

export class OverloadDetector {
  isShedding = false;
  admittedCount = 0;
  #backlog = { ageMs: 0, peakLength: 0, isPresent: false, observedAtMs: 0 };
  #shedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether this node has measured an overload itself. False if it sheds only because of a relapse,
   * or because the leader has rejected a request.
   */
  #isConfirmed = false;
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
    if (this.#isOverloaded(nowMs, oldest, length, waitMsMax)) {
      // A queue that sheds is full by design, which is no evidence of a new overload.
      this.#isConfirmed ||= !this.isShedding && nowMs >= this.#relapseUntilMs;
      this.shedFrom(nowMs);
    } else if (nowMs - this.#shedAtMs >= CALM_MS) this.#stopShedding();
    if (delayMs > 0) this.#queuedAtMs = nowMs;
    else if (nowMs - this.#queuedAtMs >= BURST.idleMs) this.#idleAtMs = nowMs;
    if (this.#hasShed && nowMs - this.#idleAtMs >= BURST.durationMs) this.#shedAtMs = nowMs;
    if (this.#isConfirmed) this.#relapseUntilMs = this.#shedAtMs + RELAPSE_WITHIN_MS;
    this.#hasShed = false;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#admittedPerMs = (this.admittedCount - this.#admittedBeforeWindow) / elapsedMs;
    this.#admittedBeforeWindow = this.admittedCount;
    this.#windowStartMs = nowMs;
  }

  /**
   * Admissions come in waves, so a gap does not end a backlog. The gap counts against the backlog's age,
   * or regular small bursts would add up to an old backlog. Returns whether the length is a new peak.
   */
  #followBacklog(nowMs: number, isPresent: boolean, length: number, ageMsMax: number): boolean {
    const before = this.#backlog;
    const changeMs = (isPresent && before.isPresent ? 1 : -1) * (nowMs - before.observedAtMs);
    const ageMs = Math.min(ageMsMax, Math.max(0, before.ageMs + changeMs));
    // The peak of a backlog that was shed would hide the growth of the next backlog.
    const isNew = ageMs === 0 || this.isShedding;
    const peakLength = isNew ? length : Math.max(before.peakLength, length);
    this.#backlog = { ageMs, peakLength, isPresent, observedAtMs: nowMs };
    return length > before.peakLength;
  }

  #isOverloaded(
    nowMs: number,
    oldest: Queued | undefined,
    length: number,
    waitMsMax: number,
  ): boolean {
    const delayMs = nowMs - (oldest?.sinceMs ?? nowMs);
    const durationMs = OVERLOAD.duration * waitMsMax;
    const isGrowing = this.#followBacklog(nowMs, delayMs > BACKLOG_DELAY_MS, length, durationMs);
    if (oldest === undefined || delayMs <= OVERLOAD.delay * waitMsMax) return false;
    if (nowMs < this.#absorbsUntilMs) return false;
    if (nowMs < this.#relapseUntilMs) return isGrowing || this.#hasShed;
    if (this.#backlog.ageMs < durationMs) return false;
    // A full queue counts as an overload. It rejects requests, so it cannot grow, and on a fast
    // node it fills up before its drain time exceeds the threshold.
    if (this.#hasShed) return true;
    const drainMs = (length * delayMs) / (this.admittedCount - oldest.admittedBefore);
    return isGrowing && drainMs > OVERLOAD.drainTime * waitMsMax;
  }

  shedFrom(nowMs: number): void {
    this.isShedding = true;
    this.#shedAtMs = nowMs;
  }

  /** Ends the shedding, and ignores the queue's length until then. */
  absorbUntil(untilMs: number): void {
    this.#absorbsUntilMs = untilMs;
    this.#stopShedding();
  }

  #stopShedding(): void {
    this.isShedding = false;
    this.#isConfirmed = false;
  }
}
