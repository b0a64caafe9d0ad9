// The items that had a worker, and now wait for their queue's pause or limit (targets/throttle.ts).
// They hold no room of a worker, so only this record keeps the rest of the backlog from following
// them, and from coming back whenever the workers are full.

import type { Audience } from './wait-list.ts';

/** Lets the backlog move on if the scheduler never evaluates an item, such as a damaged one. */
const BLOCK_MS = 5_000;

interface Group {
  readonly audience: Audience;
  count: number;
  blocksUntilMs: number;
}

function keyOf(audience: Audience): string {
  const { queue, kind, name, sharedLength, workflow, isolation, rejectedBy } = audience;
  return `${queue} ${kind} ${sharedLength} ${isolation} ${rejectedBy?.join()} ${workflow} ${name}`;
}

export class ThrottledWork {
  readonly #byGid = new Map<string, Group>();
  readonly #byAudience = new Map<string, Group>();

  has(gid: string): boolean {
    return this.#byGid.size > 0 && this.#byGid.has(gid);
  }

  /** Whether the waiters with this audience would only join others at the throttle. */
  blocks(audience: Audience, nowMs: number): boolean {
    if (this.#byGid.size === 0) return false;
    return (this.#byAudience.get(keyOf(audience))?.blocksUntilMs ?? nowMs) > nowMs;
  }

  add(gid: string, audience: Audience, nowMs: number): void {
    this.delete(gid);
    const key = keyOf(audience);
    const group = this.#byAudience.get(key) ?? { audience, count: 0, blocksUntilMs: 0 };
    group.count += 1;
    group.blocksUntilMs = nowMs + BLOCK_MS;
    this.#byAudience.set(key, group);
    this.#byGid.set(gid, group);
  }

  /** Returns the item's audience, if the item was its last. */
  delete(gid: string): Audience | undefined {
    const group = this.#byGid.size === 0 ? undefined : this.#byGid.get(gid);
    if (group === undefined) return undefined;
    this.#byGid.delete(gid);
    group.count -= 1;
    if (group.count > 0) return undefined;
    this.#byAudience.delete(keyOf(group.audience));
    return group.audience;
  }

  clear(): void {
    this.#byGid.clear();
    this.#byAudience.clear();
  }
}
