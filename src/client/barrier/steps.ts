// Lets one function serve both SQLite's synchronous barrier and the asynchronous ones.

import { isPromise } from '../core/realms.ts';

export type Awaitable<T> = T | Promise<T>;
/** A function that waits with `yield* wait(…)`. */
export type Steps<T> = Generator<Promise<unknown>, T, unknown>;

export function* wait<T>(value: Awaitable<T>): Steps<T> {
  return (isPromise(value) ? yield value : value) as T;
}

/** Returns a promise only if a step has waited for one. */
export function runSteps<T>(steps: Steps<T>, next = steps.next()): Awaitable<T> {
  if (next.done === true) return next.value;
  return next.value.then(
    (value) => runSteps(steps, steps.next(value)),
    (error: unknown) => runSteps(steps, steps.throw(error)),
  );
}
