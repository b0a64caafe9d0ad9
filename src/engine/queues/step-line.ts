// The runs of one worker that are at the same step, and how many of them fit there without queueing.
//
// The leader cannot see a worker's connection pool, but it sees how long each step takes. A step
// that waits in a pool is late, and ends in the order in which it began. A step that waits for a slow
// service takes as long however many run, or else overtakes others.
//
// Invariants
//   LN1. `fit` falls only after many steps in a row were late and in order. So a service whose
//        latency varies is not taken for a pool.
//   LN2. While no step ends, `fit` grows. So steps that wait for each other all get to run.
//   LN3. If fewer runs do not make a step quicker, its duration becomes the new normal.
//   LN4. A few quick steps, such as cache hits, neither prevent nor undo that. And one that overtakes
//        others does not set the normal duration.

/** The runs of one workflow that a worker always gets, and those that it gets at first. */
export const RUNS_MIN = 8;
export const RUNS_INITIAL = 32;

/** A step may queue for this long, or for its own duration if that is longer. */
const WAIT_MS = 250;
/** A step that takes this long by itself is not limited, because its limit would grow too slowly. */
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
  /** Counts the runs that have entered the line. */
  readonly number: number;
  /** The length of the line, with this run. */
  readonly length: number;
  /** The worker's runs of this workflow, at whichever step. */
  readonly runCount: number;
  readonly sinceMs: number;
}

/** The steps that were late in a row. A step of ordinary length that is on time ends the series. */
class LateSteps {
  #count = 0;
  #fit = 0;
  /** The late step that began while the worker had the most runs. */
  #busiest = { runCount: 0, durationMs: 0, endMs: 0 };
  /** The greatest length of the line when one of these steps began. */
  lengthMax = 0;
  /** The durations of those that fewer runs have not helped. */
  readonly unhelpedMs: number[] = [];

  /**
   * For a step that took a shortcut, such as a cache hit. It ends the count of late steps in a row, but
   * says nothing of how long the other steps take (LN4).
   */
  interrupt(): void {
    this.#count = 0;
  }

  /** Returns the line's new fit after every `LATE_STEPS`. */
  add({ length, runCount, sinceMs }: Place, durationMs: number, fit: number): number | undefined {
    const busiest = this.#busiest;
    const isAsSlow =
      2 * runCount <= busiest.runCount && durationMs >= busiest.durationMs / SAME_FACTOR;
    // A stall delays all the steps that run during it alike, so only later ones are compared.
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
  /** Whether it comes from LN3. */
  #isBaseRaised = false;
  #meanMs: number | undefined;
  /** From a cut until a step ends without queueing, or overtakes others. */
  #isQueued = false;
  #growsAtMs = 0;
  /** A moving average, and the line's count when that was last updated. */
  #rate = { perMs: 0, leftCount: 0, atMs: Number.NEGATIVE_INFINITY };
  #late: LateSteps | undefined;
  /**
   * What all workers know of the step. They may share a pool, in which one worker's steps queue behind
   * those of the others from the start.
   */
  readonly #shared: { baseMs: number; endedAtMs: number };

  readonly #isStep: boolean;

  /**
   * `peer` is the same line at another worker. Without `isStep`, the runs wait only for the worker to
   * begin them, so a slow or silent line is no reason to send more.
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

  /** `endMs` is undefined if the step has not ended, so that its duration says nothing. */
  leave(place: Place, endMs: number | undefined): void {
    this.#leftCount += 1;
    if (endMs === undefined) return;
    const durationMs = Math.max(1, endMs - place.sinceMs);
    const hasOvertaken = place.number - this.#leftCount > this.length / 2;
    this.#noteDuration(durationMs, hasOvertaken);
    this.#shared.endedAtMs = endMs;
    this.#awaitEnd(endMs);
    // By Little's law, a line that is longer by this factor takes the allowed time.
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

  /** Call it at intervals. Returns how many more runs fit, which is negative if the line is too long. */
  adjust(nowMs: number): number {
    this.#updateRate(nowMs);
    const { length } = this;
    if (length === 0 || (this.#isStep && this.baseMs >= SLOW_MS)) return Number.POSITIVE_INFINITY;
    if (this.#isStep && nowMs >= Math.max(this.#growsAtMs, this.#shared.endedAtMs + SILENCE_MS)) {
      // If the step has been quick before, `fit` grows slowly: its database may only be stalled
      // (LN2).
      const added = this.#baseMs === undefined ? length : RUNS_INITIAL;
      this.#fit = Math.max(this.#fit, length + added);
      this.#growsAtMs = nowMs + SILENCE_MS;
    }
    // Most runs are elsewhere, so this step is not what they wait for.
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

  /** See LN4. */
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
