// Fair scheduling of long work: a few milliseconds per event loop iteration, round-robin by target
// service.

import type { Clock } from '../../base/ports.ts';
import { SliceLength } from '../../base/slice-length.ts';

const SLICE_MS = 2;

/** A task that does its work piece by piece. */
export interface PacedTask {
  readonly target: string;
  /** Called when the task is scheduled. It may do one piece, and more if no other task waits. */
  readonly proceed: () => void;
  isWaiting: boolean;
}

export class FairScheduler {
  readonly #clock: Clock;
  /** When work began in this event loop iteration. */
  #startedAtMs: number | undefined;
  #chosen: PacedTask | undefined;
  #waitingCount = 0;
  /** Waiting tasks by target. Targets and their tasks are in FIFO order. */
  readonly #waiting = new Map<string, PacedTask[]>();
  readonly #slice = new SliceLength(SLICE_MS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this before each piece of work. A task that must wait gets `proceed` called later. */
  mayContinue(task: PacedTask): boolean {
    if (this.#chosen === task) {
      this.#chosen = undefined;
      return true;
    }
    if (this.#waiting.size === 0 && !this.#isBudgetSpent()) {
      return true;
    }
    if (!task.isWaiting) {
      this.#wait(task);
    }
    return false;
  }

  #wait(task: PacedTask): void {
    task.isWaiting = true;
    this.#waitingCount += 1;
    const others = this.#waiting.get(task.target);
    if (others === undefined) {
      this.#waiting.set(task.target, [task]);
    } else {
      others.push(task);
    }
  }

  #isBudgetSpent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = nowMs;
      this.#clock.defer(() => this.#runNextSlice());
    }
    return nowMs - this.#startedAtMs >= this.#slice.ms;
  }

  #runNextSlice(): void {
    this.#startedAtMs = undefined;
    while (this.#waiting.size > 0 && !this.#isBudgetSpent()) {
      const task = this.#takeFirst();
      if (task === undefined) {
        return;
      }
      task.isWaiting = false;
      this.#waitingCount -= 1;
      this.#chosen = task;
      task.proceed();
      this.#chosen = undefined;
    }
    this.#slice.ended(this.#waitingCount);
  }

  #takeFirst(): PacedTask | undefined {
    for (const [target, tasks] of this.#waiting) {
      const first = tasks.shift();
      this.#waiting.delete(target);
      if (tasks.length > 0) {
        this.#waiting.set(target, tasks);
      }
      return first;
    }
    return undefined;
  }
}
