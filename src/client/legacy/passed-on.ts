// Tells an error that the application has passed on from one that may follow a fallback.

import { isError } from '../core/realms.ts';

const CAUSES_MAX = 32;

/**
 * Returns a test for errors that the application cannot have thrown after a fallback of its own.
 * Call it just before the application gets `error`.
 */
export function followsFrom(error: unknown): (thrown: unknown) => boolean {
  let mayHaveAwaitedIo = false;
  // It runs once the pending promise callbacks have.
  process.nextTick(() => {
    mayHaveAwaitedIo = true;
  });
  const isCausedBy = (thrown: unknown, depth: number): boolean =>
    thrown === error ||
    (depth < CAUSES_MAX && isError(thrown) && isCausedBy(thrown.cause, depth + 1));
  return (thrown) => !mayHaveAwaitedIo || isCausedBy(thrown, 0);
}
