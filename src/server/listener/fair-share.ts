// Tracks which client address holds each of a limited number of items, such as connections. At the
// limit, the server can then evict from the client that holds the most.

import { networkOf } from '../../base/ip.ts';

/** The key that identifies a client: its IPv4 address, or its IPv6 /64. */
export function clientOf({
  remoteAddress = '',
}: {
  readonly remoteAddress?: string | undefined;
}): string {
  return networkOf(remoteAddress);
}

/** Items grouped by client address, so that eviction can pick the client with the most. */
export class FairShare<T> {
  readonly #clients = new Map<T, string>();
  readonly #held = new Map<string, Set<T>>();

  get size(): number {
    return this.#clients.size;
  }

  get clientCount(): number {
    return this.#held.size;
  }

  add(client: string, item: T): void {
    this.#clients.set(item, client);
    this.#held.set(client, (this.#held.get(client) ?? new Set<T>()).add(item));
  }

  delete(item: T): boolean {
    const client = this.#clients.get(item);
    if (client === undefined) return false;
    this.#clients.delete(item);
    const held = this.#held.get(client);
    held?.delete(item);
    if (held?.size === 0) this.#held.delete(client);
    return true;
  }

  all(): Iterable<T> {
    return this.#clients.keys();
  }

  /** The client's items, the oldest first. */
  of(client: string): ReadonlySet<T> {
    return this.#held.get(client) ?? new Set();
  }

  /** The items of the client that holds the most. */
  largest(): ReadonlySet<T> {
    let largest: ReadonlySet<T> = new Set();
    for (const held of this.#held.values()) if (held.size > largest.size) largest = held;
    return largest;
  }

  /** As `largest`, but empty unless giving one of them to `client` makes the shares more even. */
  evictableFor(client: string): ReadonlySet<T> {
    const largest = this.largest();
    return largest.size > this.of(client).size + 1 ? largest : new Set();
  }
}
