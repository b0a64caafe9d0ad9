// How long the leader lets commands gather between two log entries, as PostgreSQL's `commit_delay`
// does. An entry costs every node a write, an fsync and several messages, whatever its size. Pure.
//
// Invariant
//   CD1. The delay is short unless many calls are in flight, whose results can share an entry, and it
//        is a fraction of a typical call. So light load and fast services are not delayed.
//   CD2. The delay trades latency for CPU, so a leader with CPU to spare does not wait.

const MS_PER_CALL_IN_FLIGHT = 0.3;
/** With shorter calls, commits are most of a transaction's time, so they are delayed less. */
const SLOW_CALL_MS = 25;
const FRACTION_OF_CALL = { fast: 0.2, slow: 0.4 };
/** The median is estimated by moving it this much towards each sample, within these bounds. */
const MEDIAN = { step: 1.05, msMin: 1, msMax: 1_000 };

/**
 * The utilizations of the main thread at which the delay begins, and is whole. Where it shares its cores,
 * CPU is short before the thread is always busy.
 */
const BUSY = { from: 0.5, to: 0.75 };

/** The share of the delay that pays at this utilization (CD2). */
export function commitDelayShareAt(utilization: number): number {
  return Math.min(1, Math.max(0, (utilization - BUSY.from) / (BUSY.to - BUSY.from)));
}

export class CommitDelay {
  #medianCallMs = MEDIAN.msMin;

  callEnded(durationMs: number): void {
    this.#medianCallMs =
      durationMs > this.#medianCallMs
        ? Math.min(MEDIAN.msMax, this.#medianCallMs * MEDIAN.step)
        : Math.max(MEDIAN.msMin, this.#medianCallMs / MEDIAN.step);
  }

  ms(inflightCount: number): number {
    const fraction = FRACTION_OF_CALL[this.#medianCallMs < SLOW_CALL_MS ? 'fast' : 'slow'];
    return Math.min(MS_PER_CALL_IN_FLIGHT * inflightCount, fraction * this.#medianCallMs);
  }
}
