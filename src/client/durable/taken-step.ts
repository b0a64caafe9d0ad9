// A step that the function has taken, and the promise that it got for it.

import { WatchedPromise } from '../calls.ts';
import type { FailureError } from '../errors.ts';
import type { Step } from './steps.ts';

export interface Deferred<Value> {
  readonly promise: WatchedPromise<Value>;
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

export interface TakenStep extends Deferred<unknown> {
  readonly step: Step;
  isBegun: boolean;
  isDelivered: boolean;
  refusal?: FailureError;
}

export function deferred<Value>(): Deferred<Value> {
  let settle!: Omit<Deferred<Value>, 'promise'>;
  const promise = new WatchedPromise<Value>((resolve, reject) => {
    settle = { resolve, reject };
  });
  return { promise, ...settle };
}
