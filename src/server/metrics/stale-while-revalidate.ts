// A stale-while-revalidate cache for slow work: a read returns the last result at once, and
// triggers the next run.

import type { Clock } from '../../base/ports.ts';

/** After a run, the work pauses this many times as long as it took. */
const PAUSE_FACTOR = 9;
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 120_000;
/** A result that has been unread for this long is too stale to serve. */
const UNREAD_MS_MAX = 600_000;

export interface AgedValue<T> {
  readonly value: T;
  /** The time since the run began. */
  readonly ageMs: number;
}

/** A stale-while-revalidate cache of one slow computation. */
export class StaleWhileRevalidate<T> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #work: () => Promise<T | undefined>;
  #value: T | undefined;
  #beganMs = 0;
  #readMs = 0;
  #nextMs = Number.NEGATIVE_INFINITY;

  /** `work` does not reject. If it fails, it gives undefined. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, work: () => Promise<T | undefined>) {
    this.#clock = clock;
    this.#work = work;
  }

  read(): AgedValue<T> | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#readMs > UNREAD_MS_MAX) this.#value = undefined;
    this.#readMs = nowMs;
    if (nowMs >= this.#nextMs) void this.#run(nowMs);
    return this.#value === undefined
      ? undefined
      : { value: this.#value, ageMs: nowMs - this.#beganMs };
  }

  async #run(beganMs: number): Promise<void> {
    this.#nextMs = Number.POSITIVE_INFINITY;
    this.#value = await this.#work();
    this.#beganMs = beganMs;
    const endMs = this.#clock.monotonicMs();
    this.#nextMs =
      endMs + Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (endMs - beganMs)));
  }
}
