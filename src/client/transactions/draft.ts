// The steps of a message or a saga on commit. Each run of the application's code adds to a copy, so
// that a retry does not send the steps of a failed attempt.

import { UsageError } from '../core/errors.ts';

const STEPS_FIRST = 'on SQLite, add all steps before the call, which prepares them first';

interface DraftDeps<Builder> {
  copy(): Builder;
  sizeOf(builder: Builder): number;
}

export class Draft<Builder> {
  readonly #original: Builder;
  readonly #deps: DraftDeps<Builder>;
  readonly #size: number;
  #filled: Builder | undefined;
  /** On SQLite the content is taken before the code runs. */
  #isFixed = false;

  constructor(original: Builder, deps: DraftDeps<Builder>) {
    this.#original = original;
    this.#deps = deps;
    this.#size = deps.sizeOf(original);
  }

  /** Runs the code. Throws if it has added a step that would not be sent. */
  fill<T>(code: (builder: Builder) => T | Promise<T>): T | Promise<T> {
    const copy = this.#deps.copy();
    this.#filled = copy;
    const checked = (value: T): T => {
      if (this.#deps.sizeOf(this.#original) !== this.#size)
        throw new UsageError("inside the function, add steps to the function's second argument");
      if (this.#isFixed && this.#deps.sizeOf(copy) !== this.#size)
        throw new UsageError(STEPS_FIRST);
      return value;
    };
    const value = code(copy);
    if (this.#isFixed) return checked(value as T);
    return Promise.resolve(value).then(checked);
  }

  take(): Builder {
    this.#isFixed = this.#filled === undefined;
    if (this.#isFixed && this.#size === 0) throw new UsageError(STEPS_FIRST);
    return this.#filled ?? this.#deps.copy();
  }
}
