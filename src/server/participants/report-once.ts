// Reports the outcome of a call to a service, never synchronously from the transport's `call`
// method. An error thrown by the callback must not be swallowed by a library.

import type { Clock } from '../../base/ports.ts';
import type { CallOutcome } from '../../engine/targets/index.ts';

export type Done = (outcome: CallOutcome) => void;

export class OutcomeReporter {
  readonly #clock: Clock;
  /** True while `call` runs. An outcome that is known by then is deferred. */
  #calling = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  duringCall(run: () => void): void {
    this.#calling = true;
    try {
      run();
    } finally {
      this.#calling = false;
    }
  }

  report(done: Done, outcome: CallOutcome): void {
    if (this.#calling) {
      this.#clock.defer(() => done(outcome));
      return;
    }
    try {
      done(outcome);
    } catch (error) {
      // A library may swallow handler errors, but a broken invariant must reach the process.
      this.#clock.defer(() => {
        throw error;
      });
    }
  }
}
