// Orders the TCCs and XA transactions that have gids by position.
//
// Invariants
//   DI5. Those of one attempt that have derived gids run one at a time, unless one starts the other.
//        A prepare has no content to compare, so in a repeat with another order, a transaction that
//        has committed could take the position of one that has not.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Attempt } from '../core/attempt.ts';

/** The transactions that an attempt, or the function of one transaction, has started. */
interface Siblings {
  readonly attempt: Attempt;
  lastEnd?: Promise<void> | undefined;
}

const outermost = new WeakMap<Attempt, Siblings>();
const nested = new AsyncLocalStorage<Siblings>();

function siblingsIn(attempt: Attempt): Siblings {
  const own = nested.getStore();
  if (own?.attempt === attempt) return own;
  const siblings = outermost.get(attempt) ?? { attempt };
  outermost.set(attempt, siblings);
  return siblings;
}

export async function inTurn<T>(attempt: Attempt, run: () => Promise<T>): Promise<T> {
  const siblings = siblingsIn(attempt);
  const earlierEnd = siblings.lastEnd;
  let end = (): void => undefined;
  const ownEnd = new Promise<void>((resolve) => {
    end = resolve;
  });
  siblings.lastEnd = ownEnd;
  try {
    if (earlierEnd !== undefined) await earlierEnd;
    return await nested.run({ attempt }, run);
  } finally {
    if (siblings.lastEnd === ownEnd) siblings.lastEnd = undefined;
    // If this error ends the attempt, the next transaction must not pass for its fallback (DI3).
    process.nextTick(end);
  }
}
