// The share of the last few seconds for which the main thread was busy. It has no timer, which would
// wake an idle node: the node's own work takes the samples.

const SAMPLE_GAP_MS = 1_000;
const WINDOW_MS = 5_000;
const RECENT = { sampleGapMs: 100, smoothingMs: 500 };

/** Milliseconds since the event loop started, as `performance.eventLoopUtilization` returns them. */
interface LoopTimes {
  readonly active: number;
  readonly idle: number;
}

function elapsedMs(from: LoopTimes, to: LoopTimes): number {
  return to.active + to.idle - from.active - from.idle;
}

export class EventLoopUtilization {
  readonly #read: () => LoopTimes;
  /** The oldest first. At most one for each second of the window, and one before it. */
  readonly #samples: LoopTimes[] = [{ active: 0, idle: 0 }];
  #nextSampleMs = 0;
  #recent = { value: 0, at: { active: 0, idle: 0 } };

  constructor(read: () => LoopTimes) {
    this.#read = read;
  }

  /** Call whenever the node has done some work. Most calls only compare the time. */
  sample(nowMs: number): void {
    if (nowMs < this.#nextSampleMs) return;
    this.#nextSampleMs = nowMs + SAMPLE_GAP_MS;
    this.#samples.push(this.#read());
    if (this.#samples.length > WINDOW_MS / SAMPLE_GAP_MS + 1) this.#samples.shift();
  }

  /** A moving average over about half a second, for decisions that must follow the load. */
  recent(): number {
    const { value, at } = this.#recent;
    const now = this.#read();
    const gapMs = elapsedMs(at, now);
    if (gapMs < RECENT.sampleGapMs) return value;
    const weight = Math.min(1, gapMs / RECENT.smoothingMs);
    this.#recent = { value: value + weight * ((now.active - at.active) / gapMs - value), at: now };
    return this.#recent.value;
  }

  /** From 0 to 1. Without a sample in the window, it covers the time since the last one before. */
  value(): number {
    const now = this.#read();
    const usable = this.#samples.filter((one) => elapsedMs(one, now) >= SAMPLE_GAP_MS);
    const from = usable.find((one) => elapsedMs(one, now) <= WINDOW_MS) ?? usable.at(-1);
    return from === undefined ? 0 : (now.active - from.active) / elapsedMs(from, now);
  }
}
