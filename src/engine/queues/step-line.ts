// A line is the runs of one workflow that are at the same step on one worker. This file estimates
// the line's `fit`: how many runs can be at that step before they queue for too long.
//
// The leader cannot see a worker's connection pool, but it sees how long each step takes. Steps
// that wait in a pool are late, and end in the order in which they began. Steps that wait for a
// slow service take equally long however many of them run, or else overtake each other.
//
// Invariants
//   LN1. `fit` falls only after many steps in a row were late and ended in order. So a service
//        whose latency varies is not mistaken for a pool.
//   LN2. While no step ends, `fit` grows. So steps that wait for each other all get to run.
//   LN3. If fewer runs do not make a step quicker, its longer duration becomes the normal duration.
//   LN4. A few quick steps, such as cache hits, neither prevent nor undo that rise of the normal
//        duration. Once that duration is known, a step that overtakes others does not change it.

/** The lower bound and the initial value of a worker's limit on the runs of one workflow. */
export const RUNS_MIN = 8;
export const RUNS_INITIAL = 32;

/** A step may queue for this long, or for its own duration if that is longer. */
const WAIT_MS = 250;
/**
 * A step that takes this long without queueing is not limited, because its limit would grow too
 * slowly.
 */
const SLOW_MS = 2_000;
const SILENCE_MS = 500;
const LATE_STEPS = 16;
const GROWTH_MAX = 4;
const RATE_WEIGHT = 0.25;
/** Durations within this factor count as the same. */
const SAME_FACTOR = 1.25;
/** A step that is quicker than the average by this factor has skipped the usual work. */
const SHORTCUT_FACTOR = 4;

export interface Place {
  readonly line: StepLine;
  /** The run's sequence number among all runs that have entered the line. */
  readonly number: number;
  /** The length of the line when this run entered, including this run. */
  readonly length: number;
  /** How many runs of this workflow the worker had at that time, at all steps together. */
  readonly runCount: number;
  readonly sinceMs: number;
}

/**
 * A series of consecutive late steps. A step of ordinary duration that is on time ends the series.
 */
class LateSteps {
  #count = 0;
  #fit = 0;
  /** The late step that began while the worker had the most runs. */
  #busiest = { runCount: 0, durationMs: 0, endMs: 0 };
  /** The greatest length of the line when one of these steps began. */
  lengthMax = 0;
  /** The durations of the steps that were late although the worker had fewer runs (LN3). */
  readonly unhelpedMs: number[] = [];

  /**
   * Call this for an unusually quick step, such as a cache hit. Such a step resets the count of
   * consecutive late steps, but says nothing about how long the other steps take (LN4).
   */
  interrupt(): void {
    this.#count = 0;
  }

  /**
   * Records a late step. Returns the line's new `fit` after every `LATE_STEPS` late steps in a row.
   */
  add({ length, runCount, sinceMs }: Place, durationMs: number, fit: number): number | undefined {
    const busiest = this.#busiest;
    const isAsSlow =
      2 * runCount <= busiest.runCount && durationMs >= busiest.durationMs / SAME_FACTOR;
    // A stall delays all steps that run during it equally, so only the steps that began after the
    // end of `busiest` are compared with it.
    if (this.#count > 0 && sinceMs >= busiest.endMs && (isAsSlow || runCount <= RUNS_MIN))
      this.unhelpedMs.push(durationMs);
    if (runCount > busiest.runCount)
      this.#busiest = { runCount, durationMs, endMs: sinceMs + durationMs };
    this.lengthMax = Math.max(this.lengthMax, length);
    this.#fit = this.#count % LATE_STEPS === 0 ? fit : Math.max(this.#fit, fit);
    this.#count += 1;
    return this.#count % LATE_STEPS === 0 ? this.#fit : undefined;
  }
}

function average(before: number, latest: number, weight: number): number {
  return before + weight * (latest - before);
}

export class StepLine {
  #fit = RUNS_INITIAL;
  #enteredCount = 0;
  #leftCount = 0;
  /** The normal duration, which is that of a step that has not queued. */
  #baseMs: number | undefined;
  /** Whether `#baseMs` was raised because the step itself has become slower (LN3). */
  #isBaseRaised = false;
  #meanMs: number | undefined;
  /**
   * Set when late steps have reset `fit`. Cleared when a step ends without queueing, or overtakes
   * other steps.
   */
  #isQueued = false;
  #growsAtMs = 0;
  /**
   * The moving average of the runs that leave per millisecond, with `#leftCount` and the time at
   * its last update.
   */
  #rate = { perMs: 0, leftCount: 0, atMs: Number.NEGATIVE_INFINITY };
  #late: LateSteps | undefined;
  /**
   * The measurements that this step's lines at all workers share. The workers may share a pool, in
   * which even a worker's first steps queue behind the steps of the other workers.
   */
  readonly #shared: { baseMs: number; endedAtMs: number };

  readonly #isStep: boolean;

  /**
   * `peer` is the same step's line at another worker. If `isStep` is false, the runs wait only for
   * the worker to begin them, so a line that is slow, or that no run leaves, is no reason to send
   * more runs.
   */
  constructor(peer: StepLine | undefined, isStep: boolean) {
    this.#isStep = isStep;
    const unknown = { baseMs: Number.POSITIVE_INFINITY, endedAtMs: Number.NEGATIVE_INFINITY };
    this.#shared = peer === undefined ? unknown : peer.#shared;
  }

  get baseMs(): number {
    return this.#baseMs ?? 0;
  }

  /** How long the step takes on average, if it does not queue. */
  get unqueuedMs(): number {
    return this.#isQueued ? this.baseMs : (this.#meanMs ?? 0);
  }

  get endsPerMs(): number {
    return this.#rate.perMs;
  }

  get length(): number {
    return this.#enteredCount - this.#leftCount;
  }

  enter(nowMs: number, runCount: number): Place {
    if (this.length === 0) this.#awaitEnd(nowMs);
    this.#enteredCount += 1;
    return {
      line: this,
      number: this.#enteredCount,
      length: this.length,
      runCount,
      sinceMs: nowMs,
    };
  }

  /**
   * Removes a run from the line. `endMs` is undefined if the step's duration should not be
   * measured, for example because the step has not ended.
   */
  leave(place: Place, endMs: number | undefined): void {
    this.#leftCount += 1;
    if (endMs === undefined) return;
    const durationMs = Math.max(1, endMs - place.sinceMs);
    const hasOvertaken = place.number - this.#leftCount > this.length / 2;
    this.#noteDuration(durationMs, hasOvertaken);
    this.#shared.endedAtMs = endMs;
    this.#awaitEnd(endMs);
    // By Little's law, a step would take exactly the allowed time if the line's length were
    // multiplied by this factor.
    const factor = this.#allowedMs / durationMs;
    if (factor < 1 && !hasOvertaken) {
      this.#noteLate(place, factor, durationMs);
      return;
    }
    const isUnqueued = durationMs <= SAME_FACTOR * this.baseMs;
    if (isUnqueued || hasOvertaken) this.#isQueued = false;
    const growth = isUnqueued ? GROWTH_MAX : Math.max(factor, hasOvertaken ? 2 : 1);
    this.#fit = Math.max(this.#fit, place.length * Math.min(GROWTH_MAX, growth));
    if (durationMs * SHORTCUT_FACTOR < (this.#meanMs ?? 0)) this.#late?.interrupt();
    else this.#late = undefined;
  }

  /**
   * Call this at intervals. Returns how many more runs fit, which is negative if the line is too
   * long.
   */
  adjust(nowMs: number): number {
    this.#updateRate(nowMs);
    const { length } = this;
    if (length === 0 || (this.#isStep && this.baseMs >= SLOW_MS)) return Number.POSITIVE_INFINITY;
    if (this.#isStep && nowMs >= Math.max(this.#growsAtMs, this.#shared.endedAtMs + SILENCE_MS)) {
      // No step has ended for a while, so `fit` grows (LN2). If this step has ended before at this
      // worker, `fit` grows slowly, because the step's database may only be stalled.
      const added = this.#baseMs === undefined ? length : RUNS_INITIAL;
      this.#fit = Math.max(this.#fit, length + added);
      this.#growsAtMs = nowMs + SILENCE_MS;
    }
    // A line that is less than half full is not what the runs wait for, so it sets no limit.
    return 2 * length < this.#fit ? Number.POSITIVE_INFINITY : this.#fit - length;
  }

  #updateRate(nowMs: number): void {
    const { perMs, leftCount, atMs } = this.#rate;
    const latest = (this.#leftCount - leftCount) / Math.max(1, nowMs - atMs);
    this.#rate = {
      perMs: average(perMs, latest, RATE_WEIGHT),
      leftCount: this.#leftCount,
      atMs: nowMs,
    };
  }

  get #allowedMs(): number {
    return this.baseMs + Math.max(WAIT_MS, this.baseMs);
  }

  #awaitEnd(nowMs: number): void {
    this.#growsAtMs = nowMs + Math.max(SILENCE_MS, this.#allowedMs);
  }

  /** Updates the mean duration and the normal duration, with the exceptions of LN4. */
  #noteDuration(durationMs: number, hasOvertaken: boolean): void {
    this.#meanMs = average(this.#meanMs ?? durationMs, durationMs, 1 / LATE_STEPS);
    this.#isBaseRaised &&= this.#meanMs >= this.baseMs / 2;
    if (this.#baseMs !== undefined && (hasOvertaken || this.#isBaseRaised)) return;
    this.#baseMs = Math.min(this.#baseMs ?? this.#shared.baseMs, durationMs);
    this.#shared.baseMs = Math.min(this.#shared.baseMs, durationMs);
  }

  #noteLate(place: Place, factor: number, durationMs: number): void {
    this.#late ??= new LateSteps();
    const fit = this.#late.add(place, durationMs, place.length * factor);
    this.#fit = fit ?? this.#fit;
    this.#isQueued ||= fit !== undefined;
    const { unhelpedMs, lengthMax } = this.#late;
    if (unhelpedMs.length < LATE_STEPS) return;
    // The step itself has become slower (LN3).
    this.#baseMs = Math.min(...unhelpedMs);
    this.#isBaseRaised = true;
    this.#shared.baseMs = this.#baseMs;
    this.#fit = Math.max(this.#fit, lengthMax);
    this.#late = undefined;
  }
}
