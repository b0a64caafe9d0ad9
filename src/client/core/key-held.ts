// The error for a transaction that would rather be refused than wait for its concurrency key.

import { CoordinatorError, extendInstanceOf } from './errors.ts';

/**
 * Another transaction holds the concurrency key. If the outcome is `unknown`, an earlier attempt of
 * this call may still be accepted, so repeat it with the same gid.
 */
export class KeyHeldError extends CoordinatorError {
  readonly isKeyHeld = true;
}

extendInstanceOf(
  KeyHeldError,
  (value) => value instanceof CoordinatorError && 'isKeyHeld' in value,
);
