// One timer for the Raft core's next deadline. After an event loop stall, timers run before pending
// data is read, so an election could start although a heartbeat has arrived. A late timer therefore
// yields to I/O first (measured on Node 20, libuv 1.46).
//
// Invariant: `due` runs only when the deadline that was set last has passed.

import type { Cancel, Clock } from '../../base/ports.ts';
import type { MonotonicMs } from '../core/index.ts';
import type { RaftObserver } from './status.ts';

/** Node's timers are 1 to 2 ms late. More than this means that the event loop stalled. */
const LATE_MS = 4;

export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #observer: RaftObserver;
  readonly #due: () => void;
  #deadlineMs: MonotonicMs | undefined;
  #armedForMs: MonotonicMs | undefined;
  #cancel: Cancel | undefined;
  #stopped = false;

  constructor(clock: Clock, observer: RaftObserver, due: () => void) {
    this.#clock = clock;
    this.#observer = observer;
    this.#due = due;
  }

  /** A later deadline needs no action: the timer checks again when it fires. */
  arm(deadlineMs: MonotonicMs | undefined): void {
    if (this.#stopped) return;
    this.#deadlineMs = deadlineMs;
    if (deadlineMs === undefined) return;
    if (this.#armedForMs !== undefined && this.#armedForMs <= deadlineMs) return;
    this.#cancel?.();
    this.#armedForMs = deadlineMs;
    const delayMs = Math.max(0, deadlineMs - this.#clock.monotonicMs());
    this.#cancel = this.#clock.after(delayMs, () => this.#fired(deadlineMs));
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #fired(armedForMs: MonotonicMs): void {
    if (this.#stopped) return;
    this.#cancel = undefined;
    const latenessMs = this.#clock.monotonicMs() - armedForMs;
    if (latenessMs <= LATE_MS) {
      this.#checkDeadline();
      return;
    }
    this.#observer.timerLate(latenessMs);
    // The timer still counts as set, so that events handled meanwhile set no second one.
    this.#clock.defer(() => this.#checkDeadline());
  }

  #checkDeadline(): void {
    if (this.#stopped) return;
    this.#armedForMs = undefined;
    const deadlineMs = this.#deadlineMs;
    if (deadlineMs === undefined) return;
    if (deadlineMs > this.#clock.monotonicMs()) this.arm(deadlineMs);
    else this.#due();
  }
}
