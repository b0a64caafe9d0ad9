// Statistics of the last 24 hours, in this node's memory: transaction rates and the number of stuck
// transactions. A timer collects them, so they add nothing to the hot path.
//
// Invariants
//   HI1. A period without data is null, never zero: the time before the node's start, and any time
//        in which no quorum confirmed that the node's state was current.
//   HI2. At most a day of buckets is kept, and at most one count of stuck transactions runs at a
//        time.

import type { Cancel, Clock } from '../../base/ports.ts';
import type { StuckSample } from './stuck-sample.ts';
import type { ThroughputCounter } from './throughput.ts';

export interface DayStatisticsDeps {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly nowMs: () => number;
  /** The transactions begun, succeeded and failed in each recent second. */
  readonly seconds: ThroughputCounter['perSecond'];
  /** Whether this node has applied all earlier commits. Neither this nor `sampleStuck` rejects. */
  readonly isCurrent: () => Promise<boolean>;
  readonly sampleStuck: () => Promise<StuckSample | undefined>;
}

interface Bucket {
  /** How many seconds of the bucket were counted. */
  seconds: number;
  begun: number;
  succeeded: number;
  failed: number;
  stuck: StuckSample | undefined;
}

const STEP_MS = 10_000;
const SPAN_MS_MAX = 86_400_000;
const POINTS_MAX = 360;
/** A log entry is timestamped before it commits, so the latest seconds' counts may still grow. */
const INCOMPLETE_SECONDS = 3;
/** After a sample, the next one waits this many times as long as it took. */
const COOLDOWN_FACTOR = 9;

export class DayStatistics {
  /** The buckets by their start time. */
  readonly #buckets = new Map<number, Bucket>();
  /**
   * Kept as a duration, because a starting node does not know the cluster time (docs/reference/glossary.md)
   * yet.
   */
  #uptimeMs = (): number => 0;
  #countedMs = 0;
  #nextSampleMs = Number.NEGATIVE_INFINITY;

  record(deps: DayStatisticsDeps): Cancel {
    let isStopped = false;
    // Ticks in the middle of each bucket, so that a late timer skips none.
    const plan = (): Cancel =>
      deps.clock.after(1.5 * STEP_MS - (deps.nowMs() % STEP_MS), () => {
        cancel = plan();
        void tick();
      });
    const tick = async (): Promise<void> => {
      const nowMs = deps.nowMs();
      if (!(await deps.isCurrent()) || isStopped) return;
      this.#countedMs = Math.max(this.#countedMs, deps.nowMs() - this.#uptimeMs());
      this.#addSeconds(deps.seconds(nowMs).slice(0, -INCOMPLETE_SECONDS));
      await this.#sample(deps);
    };
    const startedMs = deps.clock.monotonicMs();
    this.#uptimeMs = () => deps.clock.monotonicMs() - startedMs;
    let cancel = plan();
    return () => {
      isStopped = true;
      cancel();
    };
  }

  /**
   * Returns evenly spaced points, oldest first, each with the mean rates and the peak stuck count.
   */
  read(nowMs: number, spanMs: number) {
    const stepMs = Math.ceil(spanMs / POINTS_MAX / STEP_MS) * STEP_MS;
    const length = Math.ceil(spanMs / stepMs);
    const points = Array.from({ length }, (_, at) => {
      const timeMs = (Math.floor(nowMs / stepMs) - (length - 1 - at)) * stepMs;
      const buckets = Array.from({ length: stepMs / STEP_MS }, (_unused, part) =>
        this.#buckets.get(timeMs + part * STEP_MS),
      );
      return pointOf(
        timeMs,
        buckets.filter((bucket) => bucket !== undefined),
      );
    });
    return { sinceMs: Math.round(nowMs - this.#uptimeMs()), stepMs, points };
  }

  #addSeconds(seconds: ReturnType<ThroughputCounter['perSecond']>): void {
    for (const { timeMs, begun, succeeded, failed } of seconds) {
      if (timeMs <= this.#countedMs) continue;
      this.#countedMs = timeMs;
      const bucket = this.#bucketAt(timeMs);
      bucket.seconds += 1;
      bucket.begun += begun;
      bucket.succeeded += succeeded;
      bucket.failed += failed;
    }
  }

  async #sample({ clock, nowMs, sampleStuck }: DayStatisticsDeps): Promise<void> {
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#nextSampleMs) return;
    this.#nextSampleMs = Number.POSITIVE_INFINITY;
    const bucket = this.#bucketAt(nowMs());
    bucket.stuck = (await sampleStuck()) ?? bucket.stuck;
    const endMs = clock.monotonicMs();
    this.#nextSampleMs = endMs + COOLDOWN_FACTOR * (endMs - beganMs);
  }

  #bucketAt(timeMs: number): Bucket {
    const startMs = Math.floor(timeMs / STEP_MS) * STEP_MS;
    const known = this.#buckets.get(startMs);
    if (known !== undefined) return known;
    const bucket = { seconds: 0, begun: 0, succeeded: 0, failed: 0, stuck: undefined };
    this.#buckets.set(startMs, bucket);
    for (const oldest of this.#buckets.keys()) {
      if (this.#buckets.size <= SPAN_MS_MAX / STEP_MS) break;
      this.#buckets.delete(oldest);
    }
    return bucket;
  }
}

function pointOf(timeMs: number, buckets: readonly Bucket[]) {
  const sum = (name: Exclude<keyof Bucket, 'stuck'>): number =>
    buckets.reduce((total, bucket) => total + bucket[name], 0);
  const seconds = sum('seconds');
  const rate = (name: 'begun' | 'succeeded' | 'failed'): number | null =>
    seconds === 0 ? null : Math.round((1_000 * sum(name)) / seconds) / 1_000;
  const samples = buckets.flatMap(({ stuck }) => stuck ?? []);
  return {
    timeMs,
    begun: rate('begun'),
    succeeded: rate('succeeded'),
    failed: rate('failed'),
    stuck: samples.length === 0 ? null : Math.max(...samples.map(({ count }) => count)),
    complete: samples.every(({ isComplete }) => isComplete),
  };
}
