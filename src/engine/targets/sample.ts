// Samples of calls, and the test that compares their shares of errors. Pure.
//
// A call belongs to the sample in which it began. Rejections end sooner than successes, and
// timeouts later, so counting calls as they end would be biased after each change of the load.

export const SAMPLE_CALLS_MIN = 40;
const BURST_RUN_MIN = 4;
/** A smaller loss of successes is not worth a limit, however certain it is. */
const SUCCESS_RATIO_MAX = 0.8;
/** The value of the G statistic that chance exceeds with each probability, on one side. */
const G_CRITICAL = { 0.01: 5.4, 0.0005: 10.8 } as const;

export interface Tally {
  readonly calls: number;
  readonly errors: number;
}

/** Consecutive calls. Until all have ended, its share of errors is a lower bound. */
export class Sample implements Tally {
  readonly calls: number;
  /** The concurrency at which it began. */
  readonly inflight: number;
  begunCount = 0;
  endedCount = 0;
  #next: Sample | undefined;
  /** The sequence numbers of the calls that failed. */
  readonly #failed = new Set<number>();
  #runCount = 0;

  /** It spans at least one round of the calls in flight. */
  constructor(inflight: number, callsMin: number, previous: Sample | undefined) {
    if (previous !== undefined) previous.#next = this;
    this.calls = Math.max(callsMin, inflight);
    this.inflight = inflight;
  }

  get errors(): number {
    return this.#failed.size;
  }

  /** The mean length of its runs of errors, in the order in which the calls began. */
  get meanRun(): number {
    return this.errors / Math.max(1, this.#runCount);
  }

  /** Whether its errors are of consecutive calls, unlike those of calls that are shed at random. */
  get isBurst(): boolean {
    return this.meanRun >= BURST_RUN_MIN;
  }

  addError(sequence: number): void {
    const failed = this.#failed.add(sequence);
    this.#runCount += 1 - Number(failed.has(sequence - 1)) - Number(failed.has(sequence + 1));
  }

  get isFull(): boolean {
    return this.begunCount === this.calls;
  }

  get isComplete(): boolean {
    return this.endedCount === this.calls;
  }

  get hasOnlyErrors(): boolean {
    return this.errors === this.calls;
  }

  /** The calls that have begun, if all that still run will fail. */
  get worstCase(): Tally {
    return { calls: this.begunCount, errors: this.errors + this.begunCount - this.endedCount };
  }

  /** Counts the calls that have begun, in this sample and the later ones. */
  onwards(bound: 'best' | 'worst'): Tally {
    const samples: Sample[] = [this];
    let calls = 0;
    let errors = 0;
    for (const one of samples) {
      calls += one.begunCount;
      errors += (bound === 'worst' ? one.worstCase : one).errors;
      if (one.#next !== undefined) samples.push(one.#next);
    }
    return { calls, errors };
  }
}

/** Assigns calls to a series of samples. */
export class Sampler {
  #last: Sample | undefined;
  /** One entry for each withdrawn call. They are filled first, so that all samples reach their size. */
  readonly #vacancies: Sample[] = [];

  join(inflight: number, callsMin: number): Sample {
    let sample = this.#vacancies.pop() ?? this.#last;
    if (sample === undefined || sample.isFull) {
      sample = new Sample(inflight, callsMin, this.#last);
      this.#last = sample;
    }
    sample.begunCount += 1;
    return sample;
  }

  refill(sample: Sample): void {
    this.#vacancies.push(sample);
  }
}

export function sumOf(one: Tally, other: Tally): Tally {
  return { calls: one.calls + other.calls, errors: one.errors + other.errors };
}

/** Whether clearly fewer calls succeed in `one`, and chance does not explain it (a G-test). */
export function isWorse(one: Tally, other: Tally, significance: keyof typeof G_CRITICAL): boolean {
  if (successShare(one) >= SUCCESS_RATIO_MAX * successShare(other)) return false;
  const g = 2 * (logLikelihood(one) + logLikelihood(other) - logLikelihood(sumOf(one, other)));
  return g > G_CRITICAL[significance];
}

function successShare({ calls, errors }: Tally): number {
  return 1 - errors / calls;
}

function logLikelihood({ calls, errors }: Tally): number {
  const term = (count: number): number => (count === 0 ? 0 : count * Math.log(count / calls));
  return term(errors) + term(calls - errors);
}
