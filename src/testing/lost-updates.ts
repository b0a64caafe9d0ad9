// Delivers the calls of two gids at the same time, for `checkHandler`. The first commit is delayed,
// so that the other call reads the old state unless a lock that lasts until the commit stops it.

import type { HandlerCall, Role } from './handler-call.ts';
import type { HandlerFixture } from './types.ts';

/** In real time. A call that has not reached its commit by then is taken to wait for a lock. */
const COMMIT_DELAY_MS = 200;

export type Pair = readonly [Role, Role];

export function pairsOf({ compensate, confirm }: HandlerFixture): readonly Pair[] {
  const pairs: Pair[] = [['action', 'action']];
  if (compensate !== undefined) pairs.push(['action', 'compensate'], ['compensate', 'compensate']);
  if (confirm !== undefined) pairs.push(['confirm', 'confirm']);
  return pairs;
}

/** `order` has the positions in the pair, for one call after the other. */
export async function deliverPair(
  first: HandlerCall,
  roles: Pair,
  order?: readonly number[],
): Promise<void> {
  const calls = roles.map((role, at) => ({ role, call: at === 0 ? first : first.withOtherGid() }));
  for (const { role, call } of calls) if (role !== 'action') await call.complete('action');
  // A refused try is not confirmed.
  const due = calls.map((one) => (one.role === 'confirm' && one.call.isRefused ? undefined : one));
  if (order !== undefined) {
    for (const at of order) await due[at]?.call.complete(due[at].role);
    return;
  }
  const gate = new CommitGate();
  const ends = await Promise.allSettled(
    due.map(async (one) => {
      if (one !== undefined) one.call.beforeCommit = () => gate.arrive();
      await one?.call.complete(one.role).finally(() => gate.open());
    }),
  );
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
}

/** Holds the first commit until the other call reaches its own, ends, or takes too long. */
class CommitGate {
  #isOpen = false;
  #release: (() => void) | undefined;

  arrive(): Promise<void> | undefined {
    if (this.#release !== undefined) this.open();
    if (this.#isOpen) return undefined;
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.open(), COMMIT_DELAY_MS);
      this.#release = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  open(): void {
    this.#isOpen = true;
    this.#release?.();
  }
}
