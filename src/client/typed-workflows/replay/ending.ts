// How a workflow's function has ended, and which error decides that. Pure.

import { failureIn, wrappedFailureIn } from '../../core/errors.ts';
import type { PromiseScope } from '../../core/promise-scope.ts';
import { reasonOf } from '../errors.ts';
import type { RequestedStep } from './requested-step.ts';

/** How a workflow's function has ended. */
export type Ending =
  /**
   * `nextInput` is set for a continue-as-new. With `allBranches`, the function's parallel branches
   * keep running until each reaches a sleep or a wait, and end there.
   */
  | {
      readonly kind: 'returned';
      readonly result: string;
      readonly nextInput?: string;
      readonly allBranches?: boolean;
    }
  /** `isEarly`: the function has not ended, so it need not have reached all recorded steps. */
  | { readonly kind: 'failed'; readonly reason: string; readonly isEarly?: true }
  /** An error that is no business failure: the workflow neither ends nor rolls back. */
  | { readonly kind: 'broken'; readonly error: unknown };

export function endingOfError(error: unknown): Ending {
  const failure = failureIn(error) ?? wrappedFailureIn(error);
  return failure === undefined
    ? { kind: 'broken', error }
    : { kind: 'failed', reason: reasonOf(failure) };
}

/**
 * The errors of steps and helper functions that nothing has awaited, so that a missing `await`
 * cannot let the workflow succeed. The first error decides how the workflow ends.
 */
export function unhandledIn(
  requested: Iterable<RequestedStep>,
  promises: PromiseScope,
): readonly unknown[] {
  for (const { refusal, promise } of requested)
    if (refusal !== undefined && !promise.isAwaited) return [refusal];
  const errors = promises.unhandled();
  return [...errors.filter((error) => endingOfError(error).kind === 'broken'), ...errors];
}
