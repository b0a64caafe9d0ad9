// Callers that wait for an index to be applied on this node.
//
// Invariants: every wait ends exactly once: when the index is applied, at its timeout, or when the
// node stops. The number of waits is limited.

import type { Cancel, Clock } from '../../base/ports.ts';
import type { LogIndex, NodeId } from '../core/index.ts';
import { RaftNodeError } from './errors.ts';

interface Waiter {
  readonly index: LogIndex;
  readonly resolve: () => void;
  readonly reject: (error: RaftNodeError) => void;
  readonly cancel: Cancel;
}

export class AppliedWaiters {
  readonly #clock: Clock;
  readonly #countMax: number;
  readonly #waiters = new Set<Waiter>();
  #stopped = false;

  constructor(clock: Clock, countMax: number) {
    this.#clock = clock;
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#waiters.size;
  }

  wait(index: LogIndex, appliedIndex: LogIndex, timeoutMs: number): Promise<void> {
    if (this.#stopped) return Promise.reject(new RaftNodeError('stopped', 'the node stops'));
    if (index <= appliedIndex) return Promise.resolve();
    if (this.#waiters.size >= this.#countMax) {
      return Promise.reject(
        new RaftNodeError('overloaded', 'too many waits for an index are open'),
      );
    }
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        index,
        resolve,
        reject,
        cancel: this.#clock.after(timeoutMs, () => {
          this.#waiters.delete(waiter);
          reject(new RaftNodeError('timeout', `index ${index} was not applied in ${timeoutMs} ms`));
        }),
      };
      this.#waiters.add(waiter);
    });
  }

  applied(appliedIndex: LogIndex): void {
    for (const waiter of this.#waiters) {
      if (waiter.index > appliedIndex) continue;
      this.#waiters.delete(waiter);
      waiter.cancel();
      waiter.resolve();
    }
  }

  stop(): void {
    this.#stopped = true;
    for (const waiter of this.#waiters) {
      waiter.cancel();
      waiter.reject(new RaftNodeError('stopped', 'the node stops'));
    }
    this.#waiters.clear();
  }
}

// ------------------------------------------------------------------------------------------------
// Callers that wait for a leadership transfer (thesis §3.10).
//
// Invariants: there is one transfer at a time, and later callers wait for the same one. Every wait
// ends after `timeoutMs` at the latest, even if the core reports no end.

/** The callers that wait for a leadership transfer. */
export class Transfers {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #begin: (to: NodeId | undefined) => void;
  #waiting: ((ok: boolean) => void)[] = [];
  #cancel: Cancel | undefined;
  #stopped = false;

  constructor(clock: Clock, timeoutMs: number, begin: (to: NodeId | undefined) => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#begin = begin;
  }

  transfer(to: NodeId | undefined): Promise<boolean> {
    if (this.#stopped) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#waiting.length > 1) return;
      this.#cancel = this.#clock.after(this.#timeoutMs, () => this.ended(false));
      this.#begin(to);
    });
  }

  ended(ok: boolean): void {
    this.#cancel?.();
    this.#cancel = undefined;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve(ok);
  }

  stop(): void {
    this.#stopped = true;
    this.ended(false);
  }
}
