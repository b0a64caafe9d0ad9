// What the services have really done for each step, and when.

import type { Step } from './plans.ts';

export interface Entry {
  /** The times of its effects, and of their reversals. */
  readonly done: number[];
  readonly undone: number[];
  /** The requests that were sent for it, whatever became of them. */
  readonly calls: { readonly atMs: number; readonly isUndo: boolean; readonly path: string }[];
  /** The requests that have yet to arrive. */
  inflightCount: number;
  /** An operator has asked for its outcome, to record that in the place of a response. */
  isResolved?: boolean;
}

export class Ledger {
  readonly #entries = new Map<Step, Entry>();

  of(step: Step): Entry {
    const entry = this.#entries.get(step) ?? { done: [], undone: [], calls: [], inflightCount: 0 };
    this.#entries.set(step, entry);
    return entry;
  }

  stands(step: Step): boolean {
    const { done, undone } = this.of(step);
    return done.length > undone.length;
  }
}
