// Protects the calls that are still being retried although their program has changed. Up to
// 1.0.0-rc.5, a start without a gid got one from its position in the call, and the cluster may have
// stored that transaction. Under a gid of its own, the retry would pay a second time.
//
// Invariant
//   GP1. Each start in an attempt names the gid of the first position that no start of that attempt
//        has used. The cluster creates no other transaction while it knows that gid.

import { CoordinatorError } from './errors.ts';
import { gidFrom } from './gid.ts';

export const POSITIONAL_GID_EXISTS = 'POSITIONAL_GID_EXISTS';

/** The earlier transaction may have paid, so this error never justifies a fallback. */
export class PositionalGidError extends CoordinatorError {
  constructor(message: string, status: number) {
    super(message, status, 'unknown');
  }
}

export class PositionalGids {
  readonly #key: readonly string[];
  #position = 1;

  constructor(key: readonly string[]) {
    this.#key = key;
  }

  /** The field `positional_gid` of a start with this gid or id. Undefined if that is the same. */
  guardFor(own: string): string | undefined {
    // Stored transactions have these gids, so the derivation must never change.
    const gid = gidFrom([...this.#key, this.#position]);
    if (gid !== own) return gid;
    this.#position += 1;
    return undefined;
  }
}
