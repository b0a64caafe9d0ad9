// A concurrency limit that stays only if it lowers a service's share of errors. Pure: the time is
// passed in.
//
// An error alone does not tell an overload from a broken instance, or from one account's quota. So
// samples of calls (sample.ts) are compared with a *baseline*: the errors that occur at any load.
// A worse sample starts a *trial* at half the concurrency.
//
// - The trial is no better: the errors become the baseline, and the limit is put back.
// - It is better: the capacity is taken to be the highest concurrency at which a call succeeded.
//   From there, probes raise it in growing steps, until a sample is worse again. The limit then
//   rests on a *plateau* just below the one that failed.
// - No call succeeds: the service is down or has collapsed, and gets the least limit for a while.
//
// Errors that come in bursts can make a trial look better by chance. They then return at a
// concurrency that has worked, and after a few such *recurrences* they become the baseline too.

import { backoffMs } from '../../base/backoff.ts';
import { isWorse, SAMPLE_CALLS_MIN, type Sample, Sampler, sumOf, type Tally } from './sample.ts';

const UNLIMITED = Number.POSITIVE_INFINITY;
/** More than one, so that a single call that hangs does not block all calls to its URL path. */
export const LIMIT_MIN = 3;
/** A baseline of this size takes no more samples, or it would follow a slowly growing overload. */
const BASELINE_CALLS = 400;
const NO_ERRORS: Tally = { calls: BASELINE_CALLS, errors: 0 };
/** A baseline expires, so that errors which have ended do not hide a later overload. */
const BASELINE_MS = 300_000;
/** Every sample is compared with the baseline, so that test is stricter than the one of a trial. */
const BASELINE_SIGNIFICANCE = 0.0005;
const TRIAL_SIGNIFICANCE = 0.01;
const HEADROOM = 0.98;
const FIRST_STEP = 0.03;
/**
 * A probe that makes a service collapse costs a whole call timeout. So probes stop at this fraction
 * of the limit that failed, for many times as long as the overload and its trial took.
 */
const PLATEAU_RATIO = 0.9;
const PLATEAU_TIME_FACTOR = 20;
/** Unless the failed call alone, times the factor, took longer. */
const PLATEAU_MS_MAX = 120_000;
const NO_PLATEAU = { limit: UNLIMITED, untilMs: 0 };
/** A service has collapsed if this fraction of a limit's calls, and so many, fail in long runs. */
const COLLAPSE_RATIO = 0.5;
const COLLAPSE_ERRORS_MIN = 10;
const COLLAPSE_RUN_MIN = 8;
/** Two probes, of one call and of two, can begin before a collapse shows. Either may be its cause. */
const COLLAPSE_MARGIN = 3;
/** After a collapse, so many successes without an error decide a trial. */
const RECOVERY_CALLS = 10;
const RECURRENCES_MAX = 3;
/**
 * A trial without a success is given up after this time, or after so many call timeouts, because
 * the calls at the head of the queue may be the only ones that fail. That backs off exponentially.
 */
const OUTAGE_MS_MIN = 30_000;
const OUTAGE_TIMEOUTS_MIN = 10;
const OUTAGE_GROWTH_MAX = 16;
/** It is given up sooner if a whole sample has failed, and then the least limit does not help. */
const LEAST_LIMIT_MS_MIN = 1_000;
const LEAST_LIMIT_ROUNDS = 3;
/** A trial is also given up if so many calls in a row succeed, and none of them is sampled. */
const UNSAMPLED_CALLS_MAX = 100;
/** A limit that has not restricted any call for this long is lifted. */
const UNUSED_MS = 60_000;

/**
 * The names are those of `errorKindOf`. A gateway's 504 is a timeout, UNAVAILABLE is gRPC's 503.
 */
const OVERLOADS: ReadonlySet<unknown> = new Set([
  'http_429',
  'http_503',
  'http_504',
  'grpc_resource_exhausted',
  'grpc_unavailable',
  'grpc_deadline_exceeded',
  'timeout',
  'connect_timeout',
  'connection_refused',
]);

export function isOverload(errorKind: string | undefined): boolean {
  return OVERLOADS.has(errorKind);
}

interface Trial {
  /** The sample that started the trial. */
  readonly suspect: Sample;
  /** When the suspect's deciding call began, and how long it took. */
  readonly sinceMs: number;
  readonly callMs: number;
  readonly limitBefore: number;
  successDueMs: number;
  hasSuccess: boolean;
  unsampledCount: number;
}

/** A snapshot of the limiter's state when a call began. */
export interface Permit {
  readonly epoch: number;
  readonly capacity: number;
  /** The calls in flight, including this one. */
  readonly inflight: number;
  readonly sample: Sample | undefined;
  /** Numbers the sampled calls in the order in which they began. */
  readonly sequence: number;
}

export interface CallResult {
  /** The error kind is undefined if the response was usable. */
  readonly errorKind: string | undefined;
  readonly durationMs: number;
}

export class AdaptiveLimit {
  /** Each success raises the limit by one, as in TCP's slow start, up to `#ceiling`. */
  #limit = UNLIMITED;
  #capacity = UNLIMITED;
  #baseline = NO_ERRORS;
  #baselineUntilMs = 0;
  #trial: Trial | undefined;
  /** Changes at each stage of a trial, and at its end. Samples of earlier epochs are not judged. */
  #epoch = 0;
  #sampler = new Sampler();
  #sequence = 0;
  /** Samples are long while the baseline is one of bursts, so that each spans several. */
  #sampleCalls = SAMPLE_CALLS_MIN;
  /** The highest concurrency at which a call has succeeded lately, outside of trials. */
  #proven = new RecentMax();
  /** The highest concurrency at which a whole sample has passed, since the limit was set. */
  #clean = 0;
  #errorsInRow = 0;
  #outageCount = 0;
  /** Of the trials that follow each other closely, with all sampled calls since the first. */
  #series = { recurrenceCount: 0, calls: 0, errors: 0, untilMs: 0 };
  #plateau = NO_PLATEAU;
  /** The next probe waits for this many successes. */
  #successesDue = 0;
  #step = 0;
  #usedMs = 0;

  /** The limit is infinite while there is none. */
  get limit(): number {
    return this.#limit;
  }

  /** How often a trial was given up without a success, since the service last worked unlimited. */
  get outageCount(): number {
    return this.#outageCount;
  }

  /** Removes a limit that has long been unused. Call it only while no call is queued. */
  liftIfUnused(nowMs: number): void {
    if (this.#limit !== UNLIMITED && nowMs - this.#usedMs >= UNUSED_MS) this.#lift();
  }

  /** A call that is not sampled can raise the limit, but not lower it. */
  began(inflight: number, isSampled: boolean): Permit {
    const sample = isSampled ? this.#sampler.join(inflight, this.#sampleCalls) : undefined;
    if (isSampled) this.#sequence += 1;
    return {
      epoch: this.#epoch,
      capacity: this.#capacity,
      inflight,
      sample,
      sequence: this.#sequence,
    };
  }

  /** `demand` counts this call, and those that run or wait. */
  ended(permit: Permit, result: CallResult | undefined, demand: number, nowMs: number): void {
    const { sample } = permit;
    if (2 * demand > this.#limit) this.#usedMs = nowMs;
    const isSuccess = result !== undefined && result.errorKind === undefined;
    if (isSuccess) {
      this.#succeeded(permit, demand, nowMs);
    } else if (this.#trial?.hasSuccess === false && nowMs >= this.#trial.successDueMs) {
      this.#outageCount += 1;
      this.#lift();
    }
    if (sample === undefined) return;
    const isCurrent = permit.epoch === this.#epoch;
    if (result === undefined || !(isSuccess || isOverload(result.errorKind))) {
      // It says nothing about the load, so another call takes its place.
      sample.begunCount -= 1;
      if (isCurrent) this.#sampler.refill(sample);
      return;
    }
    this.#count(sample, permit.sequence, isSuccess);
    if (!isCurrent) return;
    if (this.#trial === undefined) this.#judge(sample, result.durationMs, nowMs);
    else this.#judgeTrial(this.#trial, sample, nowMs);
  }

  #count(sample: Sample, sequence: number, isSuccess: boolean): void {
    sample.endedCount += 1;
    this.#series.calls += 1;
    if (isSuccess) return;
    sample.addError(sequence);
    this.#series.errors += 1;
    this.#errorsInRow += 1;
  }

  get #ceiling(): number {
    return this.#trial === undefined ? this.#capacity : limitOf(this.#proven.value / 2);
  }

  #succeeded(permit: Permit, demand: number, nowMs: number): void {
    const trial = this.#trial;
    this.#errorsInRow = 0;
    // A service that took long to recover under a limit will take as long the next time.
    if (this.#limit === UNLIMITED) this.#outageCount = 0;
    if (this.#limit < this.#ceiling) this.#limit += 1;
    if (trial === undefined) {
      this.#proven.add(permit.inflight);
      if (permit.capacity === this.#capacity && 2 * demand > this.#capacity) this.#probe(nowMs);
    } else if (permit.epoch === this.#epoch) {
      trial.hasSuccess = true;
      trial.unsampledCount = permit.sample === undefined ? trial.unsampledCount + 1 : 0;
      // Such a trial cannot tell the capacity, so slow start searches for it.
      if (this.#proven.value === 0 || trial.unsampledCount > UNSAMPLED_CALLS_MAX)
        this.#searchFrom(this.#capacity);
    } else {
      this.#proven.add(permit.inflight);
    }
  }

  #probe(nowMs: number): void {
    this.#successesDue -= 1;
    const room = nowMs < this.#plateau.untilMs ? this.#plateau.limit - this.#capacity : UNLIMITED;
    if (this.#successesDue > 0 || room <= 0) return;
    const least = Math.ceil(FIRST_STEP * this.#capacity);
    this.#step = Math.min(this.#capacity, Math.max(least, 2 * this.#step));
    this.#capacity += Math.min(room, this.#step);
    if (this.#step >= room) this.#step = 0;
    this.#successesDue = this.#capacity / 2;
  }

  #judge(sample: Sample, callMs: number, nowMs: number): void {
    // Without a limit, wait for the sample's successes: they show which concurrency works.
    if (this.#limit === UNLIMITED && !sample.isComplete) return;
    if (nowMs >= this.#baselineUntilMs) {
      this.#baseline = NO_ERRORS;
      this.#sampleCalls = SAMPLE_CALLS_MIN;
    }
    // Nothing is worse than a baseline of only errors, so a long run of them counts too.
    if (
      isWorse(sample, this.#baseline, BASELINE_SIGNIFICANCE) ||
      this.#errorsInRow >= BASELINE_CALLS
    )
      this.#beginTrial(sample, callMs, nowMs);
    else if (sample.isComplete) this.#passed(sample);
  }

  #passed(sample: Sample): void {
    if (this.#limit !== UNLIMITED) this.#clean = Math.max(this.#clean, sample.inflight);
    if (this.#baseline.calls < BASELINE_CALLS) this.#baseline = sumOf(this.#baseline, sample);
  }

  /**
   * Whether the errors have returned at a concurrency that has worked. Single successes show that
   * it works only if the errors come in bursts, because a service that sheds load has successes
   * too.
   */
  #isRecurrence({ isBurst }: Sample): boolean {
    if (this.#limit <= this.#clean) return true;
    const isProbe = this.#step > 0 || this.#capacity === UNLIMITED;
    return isBurst && (!isProbe || this.#limit <= this.#proven.value);
  }

  #beginTrial(suspect: Sample, callMs: number, nowMs: number): void {
    if (nowMs >= this.#series.untilMs)
      this.#series = { recurrenceCount: 0, calls: 0, errors: 0, untilMs: 0 };
    else if (this.#isRecurrence(suspect)) this.#series.recurrenceCount += 1;
    if (this.#series.recurrenceCount > RECURRENCES_MAX) {
      this.#tolerate(this.#series, nowMs);
      this.#sampleCalls = BASELINE_CALLS;
      this.#lift();
      return;
    }
    this.#sampleCalls = SAMPLE_CALLS_MIN;
    const limitBefore = this.#limit;
    const sinceMs = nowMs - callMs;
    const outageMs = Math.max(OUTAGE_MS_MIN, OUTAGE_TIMEOUTS_MIN * callMs);
    const successDueMs =
      sinceMs + backoffMs(this.#outageCount, outageMs, OUTAGE_GROWTH_MAX * outageMs);
    this.#trial = {
      suspect,
      sinceMs,
      callMs,
      limitBefore,
      successDueMs,
      hasSuccess: false,
      unsampledCount: 0,
    };
    this.#limit = Math.min(limitBefore, this.#ceiling);
    this.#usedMs = nowMs;
    this.#beginEpoch();
  }

  /** A verdict comes as soon as the calls that still run can no longer change it. */
  #judgeTrial(trial: Trial, sample: Sample, nowMs: number): void {
    const { suspect } = trial;
    const hasRecovered =
      hasCollapsed(trial) && sample.errors === 0 && sample.endedCount >= RECOVERY_CALLS;
    if (!trial.hasSuccess) {
      if (sample.hasOnlyErrors) this.#tryLeastLimit(trial, nowMs);
    } else if (!isWorse(suspect.onwards('worst'), sample, TRIAL_SIGNIFICANCE)) {
      this.#tolerate(suspect, nowMs);
      this.#limit = trial.limitBefore;
      this.#plateau = NO_PLATEAU;
      this.#searchFrom(this.#capacity);
    } else if (
      (sample.isFull || hasRecovered) &&
      isWorse(suspect.onwards('best'), sample.worstCase, TRIAL_SIGNIFICANCE)
    ) {
      this.#setBaseline(sample, nowMs);
      this.#lowerCapacity(trial, nowMs);
    }
  }

  #tryLeastLimit(trial: Trial, nowMs: number): void {
    const firstMs = Math.max(LEAST_LIMIT_MS_MIN, LEAST_LIMIT_ROUNDS * trial.callMs);
    trial.successDueMs = nowMs + backoffMs(this.#outageCount, firstMs, trial.successDueMs - nowMs);
    // The calls that began at the higher limit must not decide the trial.
    if (this.#limit > LIMIT_MIN) this.#beginEpoch();
    this.#limit = LIMIT_MIN;
  }

  #lowerCapacity(trial: Trial, nowMs: number): void {
    const { limitBefore, sinceMs, callMs, suspect } = trial;
    const durationMsMax = Math.max(PLATEAU_MS_MAX, PLATEAU_TIME_FACTOR * callMs);
    const durationMs = Math.min(durationMsMax, PLATEAU_TIME_FACTOR * (nowMs - sinceMs));
    const margin = hasCollapsed(trial) && this.#step > 1 ? COLLAPSE_MARGIN : 1;
    const plateau = {
      limit: limitOf(Math.min(PLATEAU_RATIO * limitBefore, limitBefore - margin)),
      untilMs: nowMs + durationMs,
    };
    this.#series.untilMs = plateau.untilMs;
    this.#clean = Math.max(this.#clean, this.#limit);
    // If calls succeeded even at the limit that failed, they do not show where the overload begins.
    // For scattered errors, bisection finds that.
    const proven = this.#proven.value;
    const lower = this.#clean < limitBefore ? this.#clean : this.#limit;
    if (proven < limitBefore) this.#limit = limitOf(HEADROOM * proven);
    else if (suspect.isBurst) this.#limit = plateau.limit;
    else this.#limit = Math.min(plateau.limit, limitOf((lower + limitBefore) / 2));
    // The errors may have ended by chance. So set a plateau only after a collapse, or after a
    // second trial that was better.
    this.#plateau = hasCollapsed(trial) || this.#capacity !== UNLIMITED ? plateau : NO_PLATEAU;
    this.#proven = new RecentMax();
    this.#searchFrom(this.#limit);
  }

  /** The baseline gets its full size, so that the calm between two bursts does not dilute it. */
  #tolerate({ calls, errors }: Tally, nowMs: number): void {
    this.#setBaseline({ calls: BASELINE_CALLS, errors: (BASELINE_CALLS * errors) / calls }, nowMs);
  }

  #setBaseline(baseline: Tally, nowMs: number): void {
    this.#baseline = baseline;
    this.#baselineUntilMs = nowMs + BASELINE_MS;
  }

  #lift(): void {
    this.#limit = UNLIMITED;
    this.#clean = 0;
    this.#series.untilMs = 0;
    this.#plateau = NO_PLATEAU;
    this.#searchFrom(UNLIMITED);
  }

  /** Ends the trial, if there is one. */
  #searchFrom(capacity: number): void {
    this.#trial = undefined;
    this.#capacity = capacity;
    this.#successesDue = capacity;
    this.#step = 0;
    this.#beginEpoch();
  }

  #beginEpoch(): void {
    this.#epoch += 1;
    this.#sampler = new Sampler();
  }
}

function hasCollapsed({ suspect, limitBefore }: Trial): boolean {
  const errorsMin = Math.max(COLLAPSE_ERRORS_MIN, COLLAPSE_RATIO * limitBefore);
  return suspect.meanRun >= COLLAPSE_RUN_MIN && suspect.onwards('best').errors >= errorsMin;
}

function limitOf(concurrency: number): number {
  return Math.max(LIMIT_MIN, Math.round(concurrency));
}

/** The highest concurrency among the last one or two rounds of calls. */
class RecentMax {
  #previous = 0;
  #current = 0;
  #count = 0;

  get value(): number {
    return Math.max(this.#previous, this.#current);
  }

  add(concurrency: number): void {
    this.#current = Math.max(this.#current, concurrency);
    this.#count += 1;
    if (this.#count < Math.max(SAMPLE_CALLS_MIN, this.#current)) return;
    this.#previous = this.#current;
    this.#current = 0;
    this.#count = 0;
  }
}
