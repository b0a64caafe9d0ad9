// Decides whether a queue is an overload, and how much may then wait (admission-queue.ts AQ1). Pure.
//
// A queue is bounded by the time that it needs to drain, at the rate at which it was served while its
// oldest request waited. Growth alone says nothing: on a slow or cold node, a burst grows just like an
// overload.

export interface Queued {
  readonly sinceMs: number;
  /** The detector's `admittedCount` when the request arrived. */
  readonly admittedBefore: number;
}

const WINDOW_MS = 200;
/**
 * Fractions of the time limit. The rate is measured over the first, and the queue must then stay too long
 * for the second, without shrinking. A burst is served slowly while its connections are accepted.
 */
const EVIDENCE = { measured: 1 / 4, held: 1 / 2 };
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
  #tooLong: { readonly sinceMs: number; readonly length: number } | undefined;
  #shedAtMs = Number.NEGATIVE_INFINITY;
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
    if (oldest !== undefined && this.#isTooLong(nowMs, oldest, length, waitMsMax))
      this.#tooLong ??= { sinceMs: nowMs, length };
    else this.#tooLong = undefined;
    if (nowMs - (this.#tooLong?.sinceMs ?? nowMs) > EVIDENCE.held * waitMsMax) this.shedFrom(nowMs);
    else if (nowMs - this.#shedAtMs >= CALM_MS) this.isShedding = false;
    if (delayMs > 0) this.#queuedAtMs = nowMs;
    else if (nowMs - this.#queuedAtMs >= BURST.idleMs) this.#idleAtMs = nowMs;
    if (this.#hasShed && nowMs - this.#idleAtMs >= BURST.durationMs) this.#shedAtMs = nowMs;
    this.#hasShed = false;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#admittedPerMs = (this.admittedCount - this.#admittedBeforeWindow) / elapsedMs;
    this.#admittedBeforeWindow = this.admittedCount;
    this.#windowStartMs = nowMs;
  }

  #isTooLong(nowMs: number, oldest: Queued, length: number, waitMsMax: number): boolean {
    const delayMs = nowMs - oldest.sinceMs;
    const measuredMs = EVIDENCE.measured * waitMsMax;
    if (nowMs < this.#absorbsUntilMs || delayMs <= measuredMs) return false;
    // A queue that refuses requests cannot grow, and on a fast node it is full before it needs too long.
    if (nowMs - this.#shedAtMs < measuredMs) return true;
    const servedCount = this.admittedCount - oldest.admittedBefore;
    return length * delayMs > servedCount * waitMsMax && length >= (this.#tooLong?.length ?? 0);
  }

  shedFrom(nowMs: number): void {
    this.isShedding = true;
    this.#shedAtMs = nowMs;
  }

  /** Ends the shedding, and ignores the queue's length until then. */
  absorbUntil(untilMs: number): void {
    this.#absorbsUntilMs = untilMs;
    this.isShedding = false;
  }
}
