// Transactions started, succeeded and failed per second. They are counted by the timestamp of their
// log entry, so all nodes agree, and a node that catches up shows no burst.

import type { TransactionStatus } from '../transaction/index.ts';

interface SecondCounts {
  readonly timeMs: number;
  begun: number;
  succeeded: number;
  failed: number;
}

const SECOND_MS = 1_000;
const SECONDS_MAX = 120;

function secondOf(timeMs: number): SecondCounts {
  return { timeMs: Math.floor(timeMs / SECOND_MS) * SECOND_MS, begun: 0, succeeded: 0, failed: 0 };
}

export class ThroughputCounter {
  /** The seconds in which something happened, the oldest first. */
  readonly #seconds: SecondCounts[] = [];
  readonly #knownFromMs: number;

  /** `appliedMs` is the time of the last entry that is not counted. */
  constructor(appliedMs: number) {
    this.#knownFromMs = secondOf(appliedMs).timeMs + SECOND_MS;
  }

  /** A status is undefined while the transaction does not exist. */
  count(
    before: TransactionStatus | undefined,
    after: TransactionStatus | undefined,
    timeMs: number,
  ): void {
    if (before === after) return;
    let second = this.#seconds.at(-1);
    if (second === undefined || timeMs >= second.timeMs + SECOND_MS) {
      second = secondOf(timeMs);
      if (this.#seconds.push(second) > SECONDS_MAX + 1) this.#seconds.shift();
    }
    if (before === undefined) second.begun += 1;
    if (after === 'succeed') second.succeeded += 1;
    else if (after === 'failed') second.failed += 1;
  }

  /** The whole seconds before `nowMs`, without gaps. */
  perSecond(nowMs: number): readonly Readonly<SecondCounts>[] {
    const endMs = secondOf(nowMs).timeMs;
    const fromMs = Math.max(this.#knownFromMs, endMs - SECONDS_MAX * SECOND_MS);
    const counted = new Map(this.#seconds.map((second) => [second.timeMs, second]));
    const history: SecondCounts[] = [];
    for (let timeMs = fromMs; timeMs < endMs; timeMs += SECOND_MS)
      history.push(counted.get(timeMs) ?? secondOf(timeMs));
    return history;
  }
}
