// Limits how many runs of one workflow a worker gets at once. A run that the worker cannot start
// soon should stay in the queue, where workflows with different names take turns and other workers
// can get the run. The limit follows the lines of runs at each step (step-line.ts).

import { type Place, RUNS_INITIAL, RUNS_MIN, StepLine } from './step-line.ts';

/** The key of the line for the runs that have not sent their first checkpoint. */
export const STARTING_LINE = '';
/** Once an intake has this many lines, all further steps share one line. */
const LINES_MAX = 32;
const OTHER_STEPS = '*';
const CUT_HOLDS_MS = 1_000;
/**
 * After a cut (a lowering of the limit), the limit normally has a ceiling for a while. Workflows
 * whose runs take longer than this get no ceiling, because the ceiling would hold back new runs for
 * twice the duration of a run.
 */
const CEILING_RUN_MS_MAX = 5_000;
const IDLE_MS_MAX = 60_000;

/**
 * The last lowering of the limit: the step's line that was too long, with its rate and its `fit`
 * (step-line.ts) at that time.
 */
interface Cut {
  readonly line: StepLine;
  readonly atMs: number;
  readonly endsPerMs: number;
  readonly fit: number;
}

export class Intake {
  /** The number of runs, including those that are only reserved or delivered so far. */
  count = 0;
  #limit = RUNS_INITIAL;
  #usedAtMs = 0;
  #cut: Cut | undefined;
  readonly #lines = new Map<string, StepLine>();
  readonly #peers: () => readonly Intake[];

  /** `peers` returns the workflow's intakes at all workers of the queue. */
  constructor(peers: () => readonly Intake[]) {
    this.#peers = peers;
  }

  get hasRoom(): boolean {
    return this.count < this.#limit;
  }

  enter(step: string, nowMs: number): Place {
    const key = this.#lines.size < LINES_MAX || this.#lines.has(step) ? step : OTHER_STEPS;
    const line = this.#lines.get(key) ?? new StepLine(this.#lineOfPeer(key), key !== STARTING_LINE);
    this.#lines.set(key, line);
    this.#usedAtMs = nowMs;
    return line.enter(nowMs, this.count);
  }

  isForgotten(nowMs: number): boolean {
    return this.count === 0 && nowMs - this.#usedAtMs >= IDLE_MS_MAX;
  }

  /**
   * Adjusts the limit. Call this at intervals that are long enough for new runs to reach the step
   * at which they queue.
   */
  adjust(nowMs: number): void {
    if (this.count === 0) return;
    let limit = Math.max(this.#limit, 2 * this.count);
    for (const [key, line] of this.#lines) {
      const spare = line.adjust(nowMs);
      // New runs enter the starting line at once, so a cut for that line needs no damping.
      if (spare < 0 && key !== STARTING_LINE)
        this.#cut = { line, endsPerMs: line.endsPerMs, atMs: nowMs, fit: line.length + spare };
      limit = Math.min(limit, this.count + spare);
    }
    this.#limit = Math.max(RUNS_MIN, this.#damped(limit, nowMs));
  }

  /**
   * A run may take other steps before it reaches the step that queues. A change of the limit then
   * shows only late in that step's line, so the limit would oscillate. After a cut, the limit
   * therefore stays near that step's rate times a run's time without queueing (Little's law).
   */
  #damped(limit: number, nowMs: number): number {
    const cut = this.#cut;
    if (cut === undefined) return limit;
    let unqueuedMs = 0;
    for (const line of this.#lines.values())
      unqueuedMs += line === cut.line ? line.baseMs : line.unqueuedMs;
    if (nowMs - cut.atMs >= CUT_HOLDS_MS + 2 * unqueuedMs) return limit;
    const needed = cut.endsPerMs * unqueuedMs;
    if (unqueuedMs > CEILING_RUN_MS_MAX) return Math.max(limit, needed);
    return Math.min(Math.max(limit, needed), needed + Math.max(needed / 2, cut.fit));
  }

  #lineOfPeer(key: string): StepLine | undefined {
    return this.#peers().flatMap((peer) => peer.#lines.get(key) ?? [])[0];
  }
}
