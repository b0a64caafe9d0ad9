// Starts bursts of gRPC calls fairly across connections, with a time budget for each event loop
// iteration (architecture.md P8). Node reads from each connection before it runs timers, and a call
// of a few bytes can take 0.1 ms. Twenty connections with 500 calls each would delay the
// heartbeats by a second, and cost the node its leadership.
//
// Invariants: no iteration begins calls for much longer than its slice. A connection with few
// calls does not wait for all those of another one.

import type { Clock } from '../../base/ports.ts';
import { SliceLength } from '../../base/slice-length.ts';

const SLICE_MS = 5;

export interface Connection {
  pause(): void;
  resume(): void;
}

/** Starts incoming calls round-robin by connection, within a time budget per loop iteration. */
export class CallPacer {
  readonly #clock: Clock;
  readonly #reading = new Set<Connection>();
  /** The paused connections, the longest waiting first. */
  readonly #paused = new Set<Connection>();
  /** Queued calls by connection, in round-robin order. */
  readonly #waiting = new Map<Connection, (() => void)[]>();
  #waitingCount = 0;
  readonly #slice = new SliceLength(SLICE_MS);
  /** The time spent on calls in this event loop iteration. Undefined: there was none so far. */
  #spentMs: number | undefined;
  /** How many connections are resumed next. */
  #resumeCount = 1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  watch(connection: Connection): void {
    this.#reading.add(connection);
  }

  forget(connection: Connection): void {
    this.#reading.delete(connection);
    this.#paused.delete(connection);
  }

  /** Runs `begin` now or in a later event loop iteration, in order per connection. */
  schedule(connection: Connection, begin: () => void): void {
    if (this.#waiting.size === 0 && !this.#isBudgetSpent()) {
      this.#begin(begin);
      return;
    }
    const calls = this.#waiting.get(connection);
    if (calls === undefined) this.#waiting.set(connection, [begin]);
    else calls.push(begin);
    this.#waitingCount += 1;
    this.#stopReading();
  }

  #begin(begin: () => void): void {
    const startedAtMs = this.#clock.monotonicMs();
    begin();
    // The iteration's other work does not count. On a busy node it would leave no time for calls.
    this.#spentMs = (this.#spentMs ?? 0) + this.#clock.monotonicMs() - startedAtMs;
  }

  #isBudgetSpent(): boolean {
    if (this.#spentMs === undefined) {
      this.#spentMs = 0;
      this.#clock.defer(() => this.#runNextSlice());
    }
    return this.#spentMs >= this.#slice.ms;
  }

  #runNextSlice(): void {
    this.#spentMs = undefined;
    while (this.#waiting.size > 0 && !this.#isBudgetSpent()) this.#beginNext();
    // A paused connection hides its backlog in the socket.
    this.#slice.ended(this.#waitingCount + this.#paused.size);
    if (this.#paused.size === 0) return;
    this.#readNext();
    // Schedules another time slice, even if no call waits.
    this.#isBudgetSpent();
  }

  #beginNext(): void {
    for (const [connection, calls] of this.#waiting) {
      const begin = calls.shift();
      this.#waitingCount -= 1;
      this.#waiting.delete(connection);
      if (calls.length > 0) this.#waiting.set(connection, calls);
      if (begin !== undefined) this.#begin(begin);
      return;
    }
  }

  #stopReading(): void {
    this.#resumeCount = 1;
    for (const connection of this.#reading) {
      connection.pause();
      this.#paused.add(connection);
    }
    this.#reading.clear();
  }

  /** Resumes twice as many connections each time, unless calls had to wait again. */
  #readNext(): void {
    let left = this.#resumeCount;
    this.#resumeCount *= 2;
    for (const connection of this.#paused) {
      if (left === 0) return;
      if (this.#waiting.has(connection)) continue;
      left -= 1;
      this.#paused.delete(connection);
      this.#reading.add(connection);
      connection.resume();
    }
  }
}
