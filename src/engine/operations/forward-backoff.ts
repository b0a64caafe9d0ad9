// Lets a follower refuse most of an overload itself, so that the leader spends its time on what it
// admits. A refusal after forwarding costs several times as much as a local one. Pure.
//
// Invariants
//   FB1. While the leader sheds a client's requests, the follower forwards a falling share of them. It
//        forwards all again within a second of the leader's last refusal.
//   FB2. As in TCP, the share falls only once for a batch of refusals. It rises faster than it falls, so
//        the leader refuses something in most intervals. Otherwise its queue would run empty, and it
//        would take the overload for ended.

import type { Clock } from '../../base/ports.ts';

const INTERVAL_MS = 100;
/** The factors apply after an interval with a refusal, and after one without. */
const SHARE = { min: 1 / 8, decrease: 0.9, increase: 1.3 };

interface Backoff {
  /** Of the client's requests, which is forwarded. */
  share: number;
  /** How many requests are to be shed before the next one is forwarded. */
  due: number;
  isRefused: boolean;
}

export class ForwardBackoff {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By client. */
  readonly #backoffs = new Map<string, Backoff>();
  #interval = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  leaderRefused(client: string): void {
    this.#adjustShares();
    const backoff = this.#backoffs.get(client);
    if (backoff === undefined) this.#backoffs.set(client, { share: 1, due: 0, isRefused: true });
    else backoff.isRefused = true;
  }

  isDue(client: string): boolean {
    if (this.#backoffs.size > 0) this.#adjustShares();
    return (this.#backoffs.get(client)?.due ?? 0) >= 1;
  }

  shed(client: string): void {
    const backoff = this.#backoffs.get(client);
    if (backoff !== undefined && backoff.due >= 1) backoff.due -= 1;
  }

  forwarded(client: string): void {
    const backoff = this.#backoffs.get(client);
    if (backoff !== undefined && backoff.due < 1) backoff.due += 1 / backoff.share - 1;
  }

  #adjustShares(): void {
    const interval = Math.floor(this.#clock.monotonicMs() / INTERVAL_MS);
    const endedCount = interval - this.#interval;
    if (endedCount === 0) return;
    this.#interval = interval;
    for (const [client, backoff] of this.#backoffs) {
      const share = backoff.share * (backoff.isRefused ? SHARE.decrease : SHARE.increase);
      backoff.share = Math.max(SHARE.min, share) * SHARE.increase ** (endedCount - 1);
      backoff.isRefused = false;
      if (backoff.share >= 1) this.#backoffs.delete(client);
    }
  }
}
