// Cooperative time slicing for long scans, with one budget for the node.
//
// A scan works for a few milliseconds and then yields. The waiting scans resume one at a time, each
// followed by its pause, so their shares of the event loop do not add up.
//
// Invariant: scans for client requests and background scans alternate, so neither kind starves.

import type { Clock } from './ports.ts';

type SliceClock = Pick<Clock, 'monotonicMs' | 'after'>;

/** A scan's duty cycle: it works for `workMs`, then yields for `pauseMs`. */
export interface Pace {
  readonly workMs: number;
  readonly pauseMs: number;
  /** A client waits for the result. */
  readonly isRequest?: boolean;
}

/**
 * Slices are short, because a saga takes tens of event loop iterations, and a slice can delay each.
 */
export const REQUEST_PACE: Pace = { workMs: 2, pauseMs: 8, isRequest: true };

/** Requests with fewer slices so far resume first. From this many on, they all rank the same. */
const LONG_SLICES = 4;

/** Each scan uses one instance from start to end. */
export class TimeSlice {
  readonly #clock: SliceClock;
  readonly #pace: Pace;
  readonly #budget: Budget;
  readonly #order: number;
  #startMs: number;
  #count = 0;

  /** Scans with the same `clock` belong to the same node, and share a budget. */
  constructor(clock: SliceClock, pace: Pace) {
    this.#clock = clock;
    this.#pace = pace;
    this.#budget = budgets.get(clock) ?? new Budget(clock);
    budgets.set(clock, this.#budget);
    this.#order = this.#budget.scanCount++;
    this.#startMs = clock.monotonicMs();
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() - this.#startMs >= this.#pace.workMs;
  }

  /** To be awaited between steps that take a few milliseconds at most. */
  async yieldIfOver(): Promise<void> {
    if (!this.isOver) return;
    const count = Math.min(this.#count, LONG_SLICES);
    await new Promise<void>((resume) =>
      this.#budget.wait({ pace: this.#pace, count, order: this.#order, resume }),
    );
    this.#count += 1;
    this.#startMs = this.#clock.monotonicMs();
  }
}

interface Waiter {
  readonly pace: Pace;
  readonly count: number;
  readonly order: number;
  readonly resume: () => void;
}

const budgets = new WeakMap<SliceClock, Budget>();

class Budget {
  scanCount = 0;
  readonly #clock: SliceClock;
  /**
   * Waiting requests: fewest slices first, since most are short; then oldest, so few are half done.
   */
  readonly #requests: Waiter[] = [];
  /** Waiting background tasks, which are resumed round robin. */
  readonly #tasks: Waiter[] = [];
  #wasRequestLast = false;

  constructor(clock: SliceClock) {
    this.#clock = clock;
  }

  wait(waiter: Waiter): void {
    if (this.#isEmpty()) this.#clock.after(waiter.pace.pauseMs, () => this.#resumeNext());
    if (waiter.pace.isRequest === true) {
      this.#requests.push(waiter);
      this.#requests.sort((a, b) => a.count - b.count || a.order - b.order);
    } else this.#tasks.push(waiter);
  }

  #isEmpty(): boolean {
    return this.#requests.length + this.#tasks.length === 0;
  }

  #resumeNext(): void {
    const next = this.#wasRequestLast
      ? (this.#tasks.shift() ?? this.#requests.shift())
      : (this.#requests.shift() ?? this.#tasks.shift());
    if (next === undefined) return;
    const { workMs, pauseMs, isRequest = false } = next.pace;
    this.#wasRequestLast = isRequest;
    if (!this.#isEmpty()) this.#clock.after(workMs + pauseMs, () => this.#resumeNext());
    next.resume();
  }
}
