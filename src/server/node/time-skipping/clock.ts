// A clock that runs at the speed of another, and can jump ahead of it.
//
// Invariant: its monotonic time and its wall-clock time jump together. So to the engine a jump
// looks like a paused process, not like a clock step: cluster time (docs/reference/glossary.md) and the ages
// of idempotency keys follow at once.

import type { Cancel, Clock } from '../../../base/ports.ts';

interface Timer {
  readonly atMs: number;
  readonly run: () => void;
  cancel?: Cancel;
}

export class FastForwardClock implements Clock {
  readonly #base: Clock;
  readonly #timers = new Set<Timer>();
  #aheadMs = 0;

  constructor(base: Clock) {
    this.#base = base;
  }

  /** The sum of its jumps. */
  get aheadMs(): number {
    return this.#aheadMs;
  }

  monotonicMs(): number {
    return this.#base.monotonicMs() + this.#aheadMs;
  }

  wallMs(): number {
    return this.#base.wallMs() + this.#aheadMs;
  }

  after(delayMs: number, run: () => void): Cancel {
    const timer: Timer = { atMs: this.monotonicMs() + delayMs, run };
    this.#timers.add(timer);
    this.#arm(timer, delayMs);
    return () => {
      this.#timers.delete(timer);
      timer.cancel?.();
    };
  }

  defer(run: () => void): void {
    this.#base.defer(run);
  }

  /** Skips ahead. Timers that become due fire in order, before any that is set afterwards. */
  jump(byMs: number): void {
    this.#aheadMs += byMs;
    const nowMs = this.monotonicMs();
    for (const timer of [...this.#timers].sort((a, b) => a.atMs - b.atMs)) {
      timer.cancel?.();
      this.#arm(timer, timer.atMs - nowMs);
    }
  }

  #arm(timer: Timer, delayMs: number): void {
    timer.cancel = this.#base.after(delayMs, () => {
      this.#timers.delete(timer);
      timer.run();
    });
  }
}
