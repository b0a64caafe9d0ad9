// Tracks the calls that a user function starts. Otherwise a missing `await` would let a transaction
// succeed while one of its branches has failed, or has not started.
//
// Invariant: `within` returns a value only after every call started in it has settled, and no
// failure went unobserved.

import { failureIn, isRefusal, messageOf, UsageError } from './errors.ts';

/** Records whether it is awaited: `await`, `return` and `Promise.all` all call `then`. */
export class WatchedPromise<T> extends Promise<T> {
  isAwaited = false;

  /** `then` returns a plain promise. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise, which has this method
  override then<Value = T, Reason = never>(
    onFulfilled?: ((value: T) => Value | PromiseLike<Value>) | null,
    onRejected?: ((reason: unknown) => Reason | PromiseLike<Reason>) | null,
  ): Promise<Value | Reason> {
    this.isAwaited = true;
    return super.then(onFulfilled, onRejected);
  }
}

interface Call {
  /** Names the call in errors, such as "the try at http://a/try". */
  readonly what: string;
  readonly mustSucceed: boolean;
  readonly promise: WatchedPromise<unknown>;
}

interface FailedCall extends Call {
  readonly error: unknown;
}

/** Tracks the calls that one user function starts, to detect a missing `await`. */
export class CallTracker {
  /** Replaces the function's success, and nothing else (barrier/late-calls.ts). */
  refusal: Error | undefined;
  #state: 'unwatched' | 'running' | 'ended' = 'unwatched';
  /**
   * The pending calls, each with a promise that resolves when the call settles, and never rejects.
   */
  readonly #open = new Map<Call, Promise<void>>();
  readonly #failed: FailedCall[] = [];
  #fatal: Error | undefined;
  readonly #checks: ((failure?: Error) => unknown)[] = [];
  readonly #afterError: ((error: unknown) => void)[] = [];

  /** Whether a function is running in `within`, so that its end will be seen. */
  get isRunning(): boolean {
    return this.#state === 'running';
  }

  /**
   * Starts a call that the enclosing function must await. With `mustSucceed`, catching its failure
   * does not let the function succeed.
   */
  start<T>(
    what: string,
    run: () => Promise<T>,
    { mustSucceed = false }: { readonly mustSucceed?: boolean } = {},
  ): Promise<T> {
    if (this.#state === 'unwatched') return run();
    if (this.#state === 'ended') {
      const message = `${what} was not started: the function that it belongs to has ended`;
      return Promise.reject(new UsageError(`an \`await\` is missing: ${message}`));
    }
    const running = run();
    const promise = new WatchedPromise<T>((resolve, reject) => {
      running.then(resolve, reject);
    });
    const call: Call = { what, mustSucceed, promise };
    const ended = Promise.prototype.then.call(
      promise,
      () => void this.#open.delete(call),
      (error: unknown) => {
        this.#open.delete(call);
        this.#failed.push({ ...call, error });
      },
    ) as Promise<void>;
    this.#open.set(call, ended);
    return promise;
  }

  /** Makes `within` throw this error, even if the function catches it. */
  failAtEnd(error: Error): void {
    this.#fatal ??= error;
  }

  /**
   * Registers a check that runs if the function returns, or throws a business failure
   * (`FailureError`). An error from the check replaces that outcome.
   */
  checkAtEnd(check: (failure?: Error) => unknown): void {
    this.#checks.push(check);
  }

  /** Registers a check that runs if the function throws anything but a refusal. It may replace the error. */
  checkAfterError(check: (error: unknown) => void): void {
    this.#afterError.push(check);
  }

  /** Runs the function and waits for its calls. Throws if it left one pending or unobserved. */
  async within<T>(execute: () => Promise<T>): Promise<T> {
    this.#state = 'running';
    let value: T;
    try {
      value = await execute();
    } catch (error) {
      // After the first failure of a Promise.all, the other calls must settle before a rollback.
      await this.#end();
      if (this.#fatal !== undefined) throw this.#fatal;
      await this.#checkError(error);
      throw error;
    }
    const [open] = this.#open.keys();
    await this.#end();
    if (this.#fatal !== undefined) throw this.#fatal;
    if (open !== undefined) {
      throw new UsageError(
        `an \`await\` is missing: the function returned before ${open.what} had ended`,
        this.#failed.find(({ promise }) => promise === open.promise)?.error,
      );
    }
    const unawaited = this.#failed.find(({ promise }) => !promise.isAwaited);
    if (unawaited !== undefined) {
      const { what, error } = unawaited;
      const message = `the function returned although ${what} had failed: ${messageOf(error)}`;
      throw new UsageError(`an \`await\` is missing: ${message}`, error);
    }
    for (const check of this.#checks) await check();
    const caught = this.#failed.find(({ mustSucceed }) => mustSucceed);
    if (caught === undefined) {
      if (this.refusal !== undefined) throw this.refusal;
      return value;
    }
    throw new UsageError(
      `the function must not return after ${caught.what} has failed: ${messageOf(caught.error)}`,
      caught.error,
    );
  }

  async #checkError(error: unknown): Promise<void> {
    const failure = failureIn(error);
    if (failure !== undefined) for (const check of this.#checks) await check(failure);
    if (!isRefusal(failure)) for (const check of this.#afterError) check(error);
  }

  async #end(): Promise<void> {
    this.#state = 'ended';
    await Promise.all(this.#open.values());
  }
}
