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
// Errors that come in bursts can make a trial look better by chance. They then return on the
// plateau, and after a few such *recurrences* they become the baseline too.

import { backoffMs } from '../../base/backoff.ts';
import { isWorse, SAMPLE_CALLS_MIN, Sample, sumOf, type Tally } from './sample.ts';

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
/** A service has collapsed if this fraction of a limit's calls, and so many, fail in a row. */
const COLLAPSE_RATIO = 0.75;
const COLLAPSE_ERRORS_MIN = 10;
const RECURRENCES_MAX = 3;
/**
 * A trial without a success is given up after this time, or after so many call timeouts, because
 * the calls at the head of the queue may be the only ones that fail. That backs off exponentially.
 */
const OUTAGE_MS_MIN = 30_000;
const OUTAGE_TIMEOUTS_MIN = 10;
const OUTAGE_GROWTH_MAX = 16;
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
  readonly successDueMs: number;
  hasSuccess: boolean;
  hasCollapsed: boolean;
  unsampledCount: number;
}

/** A snapshot of the limiter's state when a call began. */
export interface Permit {
  readonly epoch: number;
  readonly capacity: number;
  /** The calls in flight, including this one. */
  readonly inflight: number;
  readonly sample: Sample | undefined;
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
  /** Changes when a trial begins or ends. Samples of earlier epochs are not judged. */
  #epoch = 0;
  #sample: Sample | undefined;
  /** The highest concurrency at which a call has succeeded lately, outside of trials. */
  #proven = new RecentMax();
  #errorsInRow = 0;
  #outageCount = 0;
  #recurrenceCount = 0;
  #plateau = NO_PLATEAU;
  /** The next probe waits for this many successes. */
  #successesDue = 0;
  #step = 0;
  #usedMs = 0;

  /** The limit is infinite while there is none. */
  get limit(): number {
    return this.#limit;
  }

  /** Removes a limit that has long been unused. Call it only while no call is queued. */
  liftIfUnused(nowMs: number): void {
    if (this.#limit !== UNLIMITED && nowMs - this.#usedMs >= UNUSED_MS) this.#lift();
  }

  /** A call that is not sampled can raise the limit, but not lower it. */
  began(inflight: number, isSampled: boolean): Permit {
    const sample = isSampled ? this.#joinSample(inflight) : undefined;
    return { epoch: this.#epoch, capacity: this.#capacity, inflight, sample };
  }

  /** `demand` counts this call, and those that run or wait. */
  ended(permit: Permit, result: CallResult | undefined, demand: number, nowMs: number): void {
    const { sample } = permit;
    if (2 * demand > this.#limit) this.#usedMs = nowMs;
    if (result !== undefined && result.errorKind === undefined) {
      this.#succeeded(permit, demand, nowMs);
    } else if (this.#trial?.hasSuccess === false && nowMs >= this.#trial.successDueMs) {
      this.#outageCount += 1;
      this.#lift();
    }
    if (sample === undefined) return;
    sample.endedCount += 1;
    if (isOverload(result?.errorKind)) {
      sample.errors += 1;
      this.#errorsInRow += 1;
    }
    if (permit.epoch !== this.#epoch) return;
    if (this.#trial === undefined) this.#judge(sample, result?.durationMs ?? 0, nowMs);
    else this.#judgeTrial(this.#trial, sample, nowMs);
  }

  get #ceiling(): number {
    return this.#trial === undefined ? this.#capacity : limitOf(this.#proven.value / 2);
  }

  #joinSample(inflight: number): Sample {
    if (this.#sample === undefined || this.#sample.isFull)
      this.#sample = new Sample(inflight, this.#sample);
    this.#sample.begunCount += 1;
    return this.#sample;
  }

  #succeeded(permit: Permit, demand: number, nowMs: number): void {
    const trial = this.#trial;
    if (trial !== undefined && this.#errorsInRow >= COLLAPSE_ERRORS_MIN)
      trial.hasCollapsed ||= this.#errorsInRow >= COLLAPSE_RATIO * trial.limitBefore;
    this.#errorsInRow = 0;
    this.#outageCount = 0;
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
    if (nowMs >= this.#baselineUntilMs) this.#baseline = NO_ERRORS;
    // Nothing is worse than a baseline of only errors, so a long run of them counts too.
    if (
      isWorse(sample, this.#baseline, BASELINE_SIGNIFICANCE) ||
      this.#errorsInRow >= BASELINE_CALLS
    )
      this.#beginTrial(sample, callMs, nowMs);
    else if (sample.isComplete && this.#baseline.calls < BASELINE_CALLS)
      this.#baseline = sumOf(this.#baseline, sample);
  }

  #beginTrial(suspect: Sample, callMs: number, nowMs: number): void {
    this.#recurrenceCount = nowMs < this.#plateau.untilMs ? this.#recurrenceCount + 1 : 0;
    if (this.#recurrenceCount > RECURRENCES_MAX) {
      this.#tolerate(suspect, nowMs);
      this.#lift();
      return;
    }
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
      hasCollapsed: false,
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
    if (!trial.hasSuccess) {
      if (sample.hasOnlyErrors) this.#limit = LIMIT_MIN;
    } else if (!isWorse(suspect.onwards('worst'), sample, TRIAL_SIGNIFICANCE)) {
      this.#tolerate(suspect, nowMs);
      this.#limit = trial.limitBefore;
      this.#plateau = NO_PLATEAU;
      this.#searchFrom(this.#capacity);
    } else if (
      sample.isFull &&
      isWorse(suspect.onwards('best'), sample.worstCase, TRIAL_SIGNIFICANCE)
    ) {
      this.#setBaseline(sample, nowMs);
      this.#lowerCapacity(trial, nowMs);
    }
  }

  #lowerCapacity({ limitBefore, sinceMs, callMs, hasCollapsed }: Trial, nowMs: number): void {
    const durationMsMax = Math.max(PLATEAU_MS_MAX, PLATEAU_TIME_FACTOR * callMs);
    const durationMs = Math.min(durationMsMax, PLATEAU_TIME_FACTOR * (nowMs - sinceMs));
    const plateau = {
      limit: limitOf(Math.min(PLATEAU_RATIO * limitBefore, limitBefore - 1)),
      untilMs: nowMs + durationMs,
    };
    // If calls succeeded even at the limit that failed, they do not show where the overload begins.
    const proven = this.#proven.value;
    this.#limit = proven < limitBefore ? limitOf(HEADROOM * proven) : plateau.limit;
    // The errors may just have ended. So a plateau takes a collapse, or a second better trial.
    this.#plateau = hasCollapsed || this.#capacity !== UNLIMITED ? plateau : NO_PLATEAU;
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
    this.#sample = undefined;
  }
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
