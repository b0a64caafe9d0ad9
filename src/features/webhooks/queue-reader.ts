// The leader's cursor in one queue of a webhook's outbox. An outbox has a queue of numbered events
// for each delivery attempt (outbox.ts).
//
// Invariant: every event below `#next` is either in `#inFlight` or deleted. So the queue begins at
// the lowest of these numbers.

import { NEW_QUEUE, type Outbox, type StatusEvent } from './outbox.ts';

/**
 * The backoff before the second attempt, the third, and so on. The last value applies to all
 * further attempts.
 */
const BACKOFF_SECONDS = [1, 5, 30, 120, 600, 1_800, 3_600, 4 * 3_600, 8 * 3_600];
/**
 * The most event numbers that one `take` scans. An earlier leader can have left a long run of
 * deleted events, which is then skipped over several calls.
 */
const SCANNED_MAX = 256;

/** An event that was read from a queue in order to be delivered. */
export interface InFlightEvent {
  readonly queue: number;
  readonly number: number;
  readonly event: StatusEvent;
}

export class QueueReader {
  readonly queue: number;
  readonly #backoffMs: number;
  readonly #restartedMs: number;
  /** The events that were taken for delivery, and whose results are not yet proposed to the log. */
  readonly #inFlight = new Set<number>();
  /** The events that `takeNewest` took before the cursor reached them. */
  readonly #takenOutOfOrder = new Set<number>();
  #next = 0;
  #dueMs = 0;

  /**
   * Events that failed before `restartedMs`, when the webhook was last resumed or reconfigured,
   * skip their backoff.
   */
  constructor(queue: number, restartedMs = 0) {
    this.queue = queue;
    this.#restartedMs = restartedMs;
    this.#backoffMs = 1_000 * (BACKOFF_SECONDS.slice(0, queue - NEW_QUEUE).at(-1) ?? 0);
  }

  get first(): number {
    return Math.min(this.#next, ...this.#inFlight);
  }

  /** When `take` may next return an event, in cluster time (docs/reference/glossary.md). */
  dueMs(outbox: Outbox): number {
    const { first, last } = outbox.bounds(this.queue);
    return Math.max(this.#next, first) > last ? Number.POSITIVE_INFINITY : this.#dueMs;
  }

  take(outbox: Outbox, nowMs: number): InFlightEvent | undefined {
    if (nowMs < this.#dueMs) return undefined;
    const { first, last } = outbox.bounds(this.queue);
    if (first > this.#next) {
      this.#next = first;
      for (const number of this.#takenOutOfOrder)
        if (number < first) this.#takenOutOfOrder.delete(number);
    }
    const end = Math.min(last + 1, this.#next + SCANNED_MAX);
    for (; this.#next < end; this.#next += 1) {
      const number = this.#next;
      const entry = this.#takenOutOfOrder.delete(number)
        ? undefined
        : outbox.get(this.queue, number);
      if (entry === undefined) continue;
      const failedMs = entry.failure?.atMs ?? 0;
      this.#dueMs = failedMs < this.#restartedMs ? 0 : failedMs + this.#backoffMs;
      if (nowMs < this.#dueMs) return undefined;
      this.#next += 1;
      return this.#track(number, entry.event);
    }
    return undefined;
  }

  takeNewest(outbox: Outbox): InFlightEvent | undefined {
    const { last } = outbox.bounds(this.queue);
    const isTaken = last < this.#next || this.#takenOutOfOrder.has(last);
    const entry = isTaken ? undefined : outbox.get(this.queue, last);
    if (entry === undefined) return undefined;
    this.#takenOutOfOrder.add(last);
    return this.#track(last, entry.event);
  }

  /**
   * Stops tracking the event. `first` may now move past it, so propose its result no later than the
   * new `first`.
   */
  close(number: number): void {
    this.#inFlight.delete(number);
  }

  #track(number: number, event: StatusEvent): InFlightEvent {
    this.#inFlight.add(number);
    return { queue: this.queue, number, event };
  }
}
