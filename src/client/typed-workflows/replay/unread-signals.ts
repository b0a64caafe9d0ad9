// Finds the signals that a wait has taken, but that the function has not read, because the wait has
// lost a race or was never awaited. The cluster reports them as untaken.

import { RaceWatcher } from '../../core/races.ts';

interface TakenSignal {
  readonly name: string;
  readonly promise: object;
  readonly value: unknown;
  /** One entry for each decided race that it has reached: the promise that was the race's input. */
  readonly lostInputs: object[];
  hasLedOn: boolean;
}

export class UnreadSignals {
  readonly races = new RaceWatcher((input, value) => {
    // Both inputs may have been resolved before the race began, by earlier results.
    const signal = this.#current ?? this.#taken.findLast((one) => Object.is(one.value, value));
    signal?.lostInputs.push(input);
  });
  readonly #taken: TakenSignal[] = [];
  readonly #outer = new WeakMap<object, object>();
  /** The signal that was the function's last result. Results come one at a time. */
  #current: TakenSignal | undefined;

  /** Call it before the function gets any result. */
  noteResult(): void {
    this.#current = undefined;
  }

  /** The function has got `outer` in place of the wait's own promise. */
  noteWrapped(inner: object, outer: object): void {
    this.#outer.set(inner, outer);
  }

  noteSignal(name: string, inner: object, value: unknown): void {
    const promise = this.#outer.get(inner) ?? inner;
    this.#current = { name, promise, value, lostInputs: [], hasLedOn: false };
    this.#taken.push(this.#current);
  }

  /** The function has taken a step, or has ended. */
  noteProgress(): void {
    if (this.#current !== undefined) this.#current.hasLedOn = true;
  }

  /**
   * The names of the waits whose signals are unread. Undefined if no wait has taken a signal, or if
   * races cannot be watched.
   */
  names(): readonly string[] | undefined {
    const { races } = this;
    if (!races.isWatching || this.#taken.length === 0) return undefined;
    const isOnlyRaced = (input: object): boolean =>
      races.listenerCount(input) <= races.droppedCount(input);
    return this.#taken.flatMap(({ name, promise, lostInputs, hasLedOn }) => {
      const isLost = !hasLedOn && races.listenerCount(promise) <= lostInputs.length;
      return isLost && lostInputs.every(isOnlyRaced) ? [name] : [];
    });
  }
}
