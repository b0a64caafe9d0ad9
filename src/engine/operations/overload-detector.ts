// Decides from the counts of each window whether the admission queue is an overload, and how much of
// a client's requests may then wait (admission-queue.ts AQ1, AQ2). Pure.

const WINDOW_MS = 200;
/**
 * The queue grows in a window if it passes its peak by this share of the window's admissions. Those
 * vary too much to ask for growth in every window, so a peak counts for some of them.
 */
const GROWTH = { share: 0.1, windowsMax: 5 };
/** A growing queue with this delay may be the start of an overload. */
const PRESSURE_DELAY_MS = 50;
/** The signs of an overload: so many such windows, and then this delay. */
const GROWING = { windows: 4, delayMs: 300 };
const STANDING = { windows: 20, delayMs: 1_000 };
/** A queue that sheds is as long as it can serve in `delayMs`. */
const SHEDDING = { delayMs: 60, lengthMin: 64, delayMsMax: 150 };
/** A flood refills its queue at once, so a longer one would only add delay. */
const FLOOD = { delayMs: 30, lengthMin: 12, shedPerAdmitted: 0.2 };
/** The overload has ended after so many windows without a refusal. */
const CALM_WINDOWS = 5;

class Window {
  arrived = 0;
  admitted = 0;
  /** By client. */
  readonly shed = new Map<string, number>();
}

export class OverloadDetector {
  isShedding = false;
  isUnderPressure = false;
  /** Whether the newest request goes first (AQ4). */
  isLifo = false;
  window = new Window();
  #last = new Window();
  #admittedPerMs = 0;
  #startMs = Number.NEGATIVE_INFINITY;
  #growing = 0;
  #peak = { queued: 0, windowsAgo: 0 };
  #standing = 0;
  #calm = 0;

  countShed(client: string): void {
    this.window.shed.set(client, (this.window.shed.get(client) ?? 0) + 1);
  }

  /** The length of all queues together, of which the client gets its share. */
  lengthMax(client: string): number {
    if (!this.isShedding) return Number.POSITIVE_INFINITY;
    const { shed, admitted } = this.#last;
    const isFlood = (shed.get(client) ?? 0) > FLOOD.shedPerAdmitted * admitted + FLOOD.lengthMin;
    const { lengthMin, delayMs } = isFlood ? FLOOD : SHEDDING;
    return Math.max(lengthMin, this.#admittedPerMs * delayMs);
  }

  /** A client with no recent refusal may wait through a long turn. */
  waitMsMax(client: string): number {
    const wasShed = this.window.shed.has(client) || this.#last.shed.has(client);
    return this.isShedding && wasShed ? SHEDDING.delayMsMax : Number.POSITIVE_INFINITY;
  }

  observe(nowMs: number, oldestMs: number, queued: number): void {
    const elapsedMs = nowMs - this.#startMs;
    if (elapsedMs < WINDOW_MS) return;
    const { arrived, admitted, shed } = this.window;
    // Under LIFO, the oldest request waits long even in a short queue.
    const delayMs = Math.min(oldestMs, (queued * elapsedMs) / Math.max(1, admitted));
    this.#observeGrowth(queued, admitted);
    this.#standing = delayMs > STANDING.delayMs && arrived > 0 ? this.#standing + 1 : 0;
    this.#calm = shed.size === 0 ? this.#calm + elapsedMs / WINDOW_MS : 0;
    const isGrowing = this.#growing >= GROWING.windows && delayMs > GROWING.delayMs;
    const isOverloaded = isGrowing || this.#standing >= STANDING.windows;
    if (isOverloaded) this.#calm = 0;
    const wasIdle = elapsedMs > CALM_WINDOWS * WINDOW_MS && delayMs === 0;
    const wasShedding = this.isShedding;
    this.isShedding = isOverloaded || (wasShedding && this.#calm < CALM_WINDOWS && !wasIdle);
    this.isUnderPressure = this.isShedding || (this.#growing > 0 && delayMs > PRESSURE_DELAY_MS);
    this.isLifo = this.isUnderPressure && !wasShedding && this.#peak.windowsAgo === 0;
    this.#admittedPerMs = admitted / elapsedMs;
    [this.#last, this.window] = [this.window, new Window()];
    this.#startMs = nowMs;
  }

  #observeGrowth(queued: number, admitted: number): void {
    this.#peak.windowsAgo += 1;
    const hasGrown = queued > this.#peak.queued + GROWTH.share * admitted;
    if (!hasGrown && queued > 0 && this.#peak.windowsAgo < GROWTH.windowsMax) return;
    this.#growing = hasGrown ? this.#growing + 1 : 0;
    this.#peak = { queued, windowsAgo: 0 };
  }
}
