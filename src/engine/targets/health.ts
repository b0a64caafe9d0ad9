// A target service's call statistics over a sliding minute, kept in ten-second slices. Counting a
// call allocates nothing.

const SLICE_MS = 10_000;
const SLICE_COUNT = 6;
/**
 * The latency histogram's buckets each grow by a fifth, from a millisecond to more than an hour.
 */
const BUCKETS_PER_DOUBLING = 4;
const BUCKET_COUNT = 90;
/** The number of error kinds is bounded, because a service chooses its status codes. */
const KINDS_MAX = 8;

interface Slice {
  readonly startMs: number;
  /** The number of calls in each bucket of the latency histogram. */
  readonly histogram: Uint32Array;
  readonly errors: Map<string, number>;
  longestMs: number;
}

export interface HealthStats {
  readonly calls: number;
  readonly errors: number;
  readonly errorsByKind: Readonly<Record<string, number>>;
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number } | null;
  /** When the last usable response arrived. */
  readonly lastAnswerMs: number | null;
  readonly lastErrorMs: number | null;
}

export class Health {
  /** The slices, the newest first. */
  #slices: readonly Slice[] = [];
  #lastResponseMs = 0;
  #lastErrorMs = 0;

  /** Without `errorKind`, the response was usable. */
  count(nowMs: number, durationMs: number, errorKind: string | undefined): void {
    let slice = this.#slices[0];
    if (slice === undefined || nowMs >= slice.startMs + SLICE_MS) {
      slice = {
        startMs: nowMs,
        histogram: new Uint32Array(BUCKET_COUNT),
        errors: new Map(),
        longestMs: 0,
      };
      this.#slices = [slice, ...this.#recent(nowMs)];
    }
    const doublings = Math.log2(Math.max(1, durationMs));
    const bucket = Math.min(BUCKET_COUNT - 1, Math.ceil(BUCKETS_PER_DOUBLING * doublings));
    slice.histogram[bucket] = (slice.histogram[bucket] ?? 0) + 1;
    slice.longestMs = Math.max(slice.longestMs, durationMs);
    if (errorKind === undefined) {
      this.#lastResponseMs = nowMs;
    } else {
      this.#lastErrorMs = nowMs;
      addErrors(slice.errors, errorKind, 1);
    }
  }

  stats(nowMs: number): HealthStats {
    const slices = this.#recent(nowMs);
    const byKind = new Map<string, number>();
    const cumulativeCounts: number[] = [];
    let calls = 0;
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket += 1) {
      for (const { histogram } of slices) calls += histogram[bucket] ?? 0;
      cumulativeCounts.push(calls);
    }
    for (const [kind, count] of slices.flatMap(({ errors }) => [...errors]))
      addErrors(byKind, kind, count);
    const max = Math.ceil(Math.max(...slices.map(({ longestMs }) => longestMs)));
    const quantile = (share: number): number => {
      const bucket = cumulativeCounts.findIndex((count) => count >= share * calls);
      return Math.min(max, Math.round(2 ** (bucket / BUCKETS_PER_DOUBLING)));
    };
    return {
      calls,
      errors: [...byKind.values()].reduce((sum, count) => sum + count, 0),
      errorsByKind: Object.fromEntries([...byKind].sort((one, other) => other[1] - one[1])),
      latencyMs: calls === 0 ? null : { p50: quantile(0.5), p99: quantile(0.99), max },
      lastAnswerMs: this.#lastResponseMs === 0 ? null : Math.round(this.#lastResponseMs),
      lastErrorMs: this.#lastErrorMs === 0 ? null : Math.round(this.#lastErrorMs),
    };
  }

  #recent(nowMs: number): readonly Slice[] {
    return this.#slices.filter(({ startMs }) => nowMs < startMs + SLICE_COUNT * SLICE_MS);
  }
}

function addErrors(errors: Map<string, number>, kind: string, count: number): void {
  const key = errors.has(kind) || errors.size < KINDS_MAX ? kind : 'other';
  errors.set(key, (errors.get(key) ?? 0) + count);
}
