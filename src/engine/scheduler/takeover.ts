// What a new leader resumes, and how fast. It resumes every unfinished transaction, the earliest
// due first. So overdue ones, and those that the previous leader was working on, come first.
//
// Slow start: only a few are resumed at first, and the rate ramps up. This avoids a thundering herd
// on services that have just survived a failure.

import type { SchedulerConfig } from './config.ts';
import type { TransactionSource } from './ports.ts';

/** A new leader's scan of the unfinished transactions, which it resumes with a slow start. */
export class Takeover {
  readonly #source: TransactionSource;
  readonly #config: SchedulerConfig;
  readonly #startedMs: number;
  #cursor: string | undefined;
  #reading = false;
  #done = false;

  /** `startedMs` is monotonic time. */
  constructor(source: TransactionSource, config: SchedulerConfig, startedMs: number) {
    this.#source = source;
    this.#config = config;
    this.#startedMs = startedMs;
  }

  get isDone(): boolean {
    return this.#done;
  }

  get isReading(): boolean {
    return this.#reading;
  }

  /** How many resumed transactions may be in progress now. */
  allowance(monotonicMs: number): number {
    const { rampInitial, rampMax, rampUpMs, runningMax } = this.#config;
    const most = Math.min(runningMax, rampMax);
    const share = rampUpMs <= 0 ? 1 : Math.min(1, (monotonicMs - this.#startedMs) / rampUpMs);
    return Math.floor(rampInitial + share * Math.max(0, most - rampInitial));
  }

  /** The next gids to resume. One read at a time. */
  async read(): Promise<readonly string[]> {
    this.#reading = true;
    const page = await this.#source.active(this.#cursor, this.#config.pageSize);
    this.#reading = false;
    this.#cursor = page.next;
    this.#done = page.next === undefined;
    return page.items;
  }
}
