// Lets a follower refuse most of an overload itself, so that the leader spends its time on what it
// admits. A refusal after forwarding costs several times as much as a local one. Pure.
//
// Invariants
//   FB1. For each request that the leader sheds, the follower sheds up to a fixed number of the same
//        client's. It stops soon after the leader does.
//   FB2. They are spread between forwarded requests. The leader refuses in batches, and its short queue
//        would run empty if the follower then forwarded nothing.

import type { Clock } from '../../base/ports.ts';

const SHED_PER_REFUSAL = 12;
/** After each forwarded request, this share of the remaining count is shed. */
const SHED_FRACTION = 1 / 256;
const SHED_IN_ROW_MAX = 16;
/** A client's backoff ends this long after the leader's last refusal. */
const EXPIRY_MS = 500;

interface Backoff {
  /** How many requests are still to be shed. */
  remaining: number;
  /** How many more are to be shed before the next one is forwarded. */
  due: number;
  expiresAtMs: number;
}

export class ForwardBackoff {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By client, the first to expire first. */
  readonly #backoffs = new Map<string, Backoff>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  leaderRefused(client: string): void {
    const { remaining = 0, due = 0 } = this.#backoffOf(client) ?? {};
    this.#backoffs.delete(client);
    this.#backoffs.set(client, {
      remaining: Math.min(remaining + SHED_PER_REFUSAL, SHED_IN_ROW_MAX / SHED_FRACTION),
      due,
      expiresAtMs: this.#clock.monotonicMs() + EXPIRY_MS,
    });
  }

  isDue(client: string): boolean {
    return (this.#backoffOf(client)?.due ?? 0) >= 1;
  }

  shed(client: string): void {
    const backoff = this.#backoffs.get(client);
    if (backoff !== undefined && backoff.due >= 1) backoff.due -= 1;
  }

  forwarded(client: string): void {
    const backoff = this.#backoffs.get(client);
    if (backoff === undefined || backoff.due >= 1) return;
    const count = backoff.remaining * SHED_FRACTION;
    backoff.remaining -= count;
    backoff.due += count;
  }

  #backoffOf(client: string): Backoff | undefined {
    if (this.#backoffs.size === 0) return undefined;
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { expiresAtMs }] of this.#backoffs) {
      if (nowMs < expiresAtMs) break;
      this.#backoffs.delete(name);
    }
    return this.#backoffs.get(client);
  }
}
