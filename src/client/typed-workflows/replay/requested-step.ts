// A step that a workflow's function has requested, and the promise of its result.

import { WatchedPromise } from '../../core/calls.ts';
import { type FailureError, UsageError } from '../../core/errors.ts';
import type { Step } from '../steps/steps.ts';

export interface Deferred<Value> {
  readonly promise: WatchedPromise<Value>;
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

export interface RequestedStep extends Deferred<unknown> {
  readonly step: Step;
  /** The step's start is recorded, or is queued to be sent to the cluster. */
  isBegun: boolean;
  /** The function has received the result, or does not wait for one. */
  isDelivered: boolean;
  /** The business failure with which the promise was rejected. */
  refusal?: FailureError;
}

export function deferred<Value>(): Deferred<Value> {
  let settle!: Omit<Deferred<Value>, 'promise'>;
  const promise = new WatchedPromise<Value>((resolve, reject) => {
    settle = { resolve, reject };
  });
  return { promise, ...settle };
}

/** Adds the step's name to the message of a usage error. */
export function withStepName(name: string, error: unknown): unknown {
  return error instanceof UsageError
    ? new UsageError(`step ${name}: ${error.message}`, error)
    : error;
}
