// Samples of calls, and the test that compares their shares of errors. Pure.
//
// A call belongs to the sample in which it began. Rejections end sooner than successes, and
// timeouts later, so counting calls as they end would be biased after each change of the load.

export const SAMPLE_CALLS_MIN = 40;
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
  errors = 0;
  begunCount = 0;
  endedCount = 0;
  #next: Sample | undefined;

  /** It spans at least one round of the calls in flight. */
  constructor(inflight: number, previous: Sample | undefined) {
    if (previous !== undefined) previous.#next = this;
    this.calls = Math.max(SAMPLE_CALLS_MIN, inflight);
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
