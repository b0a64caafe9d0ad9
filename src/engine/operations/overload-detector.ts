// Decides whether the admission queue is a sustained overload, and how much may then wait
// (admission-queue.ts AQ1). Pure.
//
// As in CoDel, only the duration of a backlog counts. Its growth says nothing: on a slow or cold node,
// a burst grows just like an overload.

const WINDOW_MS = 200;
/** A queue with less delay has drained. */
const BACKLOG_DELAY_MS = 100;
/** A backlog that has lasted this long is an overload once it delays this much. */
const OVERLOAD = { durationMs: 12_000, delayMs: 800 };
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
  #drainedAtMs: number;
  #shedAtMs = 0;
  #queuedAtMs = 0;
  #idleAtMs = 0;
  #windowStartMs: number;
  #admittedInWindow = 0;
  #hasShed = false;
  #admittedPerMs = 0;

  constructor(nowMs: number) {
    this.#drainedAtMs = nowMs;
    this.#windowStartMs = nowMs;
  }

  countAdmission(): void {
    this.#admittedInWindow += 1;
  }

  countShed(): void {
    this.#hasShed = true;
  }

  /** The length of all queues together, of which each client gets its share. */
  get lengthMax(): number {
    if (!this.isShedding) return Number.POSITIVE_INFINITY;
    return Math.max(SHEDDING.lengthMin, this.#admittedPerMs * SHEDDING.delayMs);
  }

  /** `delayMs` is how long the oldest queued request has waited. */
  observe(nowMs: number, delayMs: number): void {
    if (delayMs < BACKLOG_DELAY_MS) this.#drainedAtMs = nowMs;
    const isSustained = nowMs - this.#drainedAtMs >= OVERLOAD.durationMs;
    if (isSustained && delayMs > OVERLOAD.delayMs) this.shedFrom(nowMs);
    else if (nowMs - this.#shedAtMs >= CALM_MS) this.isShedding = false;
    if (delayMs > 0) this.#queuedAtMs = nowMs;
    else if (nowMs - this.#queuedAtMs >= BURST.idleMs) this.#idleAtMs = nowMs;
    if (this.#hasShed && nowMs - this.#idleAtMs >= BURST.durationMs) this.#shedAtMs = nowMs;
    this.#hasShed = false;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#admittedPerMs = this.#admittedInWindow / elapsedMs;
    this.#admittedInWindow = 0;
    this.#windowStartMs = nowMs;
  }

  shedFrom(nowMs: number): void {
    this.isShedding = true;
    this.#shedAtMs = nowMs;
  }
}
