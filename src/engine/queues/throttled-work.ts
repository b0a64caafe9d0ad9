// The items that were assigned to a worker, and now wait because their queue is paused or at its
// limit (targets/throttle.ts). They no longer reserve room at a worker. So without this record, the
// rest of the backlog would follow them to the throttle, and would return to the dispatcher
// whenever the workers are full.

import type { Audience } from './wait-list.ts';

/**
 * Throttled items block their audience for at most this long after the last item was added, so that
 * the backlog moves on if the scheduler never evaluates an item again, such as a damaged item.
 */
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

  /**
   * Whether a waiter with this audience, if it were woken, would only join others at the throttle.
   */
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

  /** Returns the item's audience if no other throttled item has that audience. */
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
