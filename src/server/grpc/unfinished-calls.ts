// Bounds the gRPC calls whose request is incomplete or whose response is not taken, and chooses the
// connection to close when there are too many (P8).

import type { Clock } from '../../base/ports.ts';

/**
 * Each call takes up to 20 KiB, and costs a client a few bytes. Beyond this, a connection is
 * closed.
 */
const UNFINISHED_MAX = 4_096;
const STALLED_MS = 1_000;

interface Connection {
  destroy(): void;
}

interface ConnectionCalls {
  readonly connection: Connection;
  count: number;
  /** When a message last arrived whole, or the first of these calls began. */
  movedAtMs: number;
}

export class UnfinishedCalls {
  readonly #clock: Clock;
  readonly #connections = new Map<Connection, ConnectionCalls>();
  readonly #extraMax: number;
  #extraCount = 0;
  #total = 0;

  /** `extraMax`: by how much `streamsAdded` can raise the bound. */
  constructor(clock: Clock, extraMax = 0) {
    this.#clock = clock;
    this.#extraMax = extraMax;
  }

  /**
   * A client that may open more streams may also send all their headers before the first message.
   * Negative when its connection has closed.
   */
  streamsAdded(count: number): void {
    this.#extraCount += count;
  }

  /** Returns what is to be called when the message has arrived, or never will. */
  began(connection: Connection): () => void {
    const calls = this.#connections.get(connection) ?? {
      connection,
      count: 0,
      movedAtMs: this.#clock.monotonicMs(),
    };
    this.#connections.set(connection, calls);
    calls.count += 1;
    this.#total += 1;
    if (this.#total > UNFINISHED_MAX + Math.min(this.#extraCount, this.#extraMax)) this.#endWorst();
    let isFinished = false;
    return () => {
      if (isFinished || this.#connections.get(connection) !== calls) return;
      isFinished = true;
      calls.count -= 1;
      calls.movedAtMs = this.#clock.monotonicMs();
      this.#total -= 1;
      if (calls.count === 0) this.#connections.delete(connection);
    };
  }

  #endWorst(): void {
    const worst = worstOf(this.#connections.values(), this.#clock.monotonicMs() - STALLED_MS);
    if (worst === undefined) return;
    // The connection's calls report their ends later, one by one.
    this.#connections.delete(worst.connection);
    this.#total -= worst.count;
    // Deferred, because one of the connection's calls may be starting right now.
    this.#clock.defer(() => worst.connection.destroy());
  }
}

/**
 * Chooses the stalled connection with the most calls. But if all stalled ones together have fewer
 * than one other connection, they are not the cause, and that one is chosen.
 */
function worstOf(
  all: Iterable<ConnectionCalls>,
  stalledSinceMs: number,
): ConnectionCalls | undefined {
  let largest: ConnectionCalls | undefined;
  let largestStalled: ConnectionCalls | undefined;
  let stalledCount = 0;
  for (const one of all) {
    if (one.count > (largest?.count ?? 0)) largest = one;
    if (one.movedAtMs > stalledSinceMs) continue;
    stalledCount += one.count;
    if (one.count > (largestStalled?.count ?? 0)) largestStalled = one;
  }
  return stalledCount >= (largest?.count ?? 0) ? largestStalled : largest;
}
