// Notices that connections queue in the kernel, and gives them turns of the event loop. Pure.
//
// libuv accepts one connection in each turn (libuv#3696), so a busy node accepts about fifty a
// second. Turns are short while no new transaction is admitted, so admissions pause for a moment.
//
// Invariant
//   AB1. Admissions pause for at most half of the time, however many connections arrive.

/** An accept in this many consecutive turns shows that connections queue. */
const QUEUED_TURNS = 4;
const PAUSE_MS_MAX = 100;

export class AcceptBacklog {
  #hasAccepted = false;
  #turnCount = 0;
  #pausedAtMs: number | undefined;
  #nextPauseAtMs = Number.NEGATIVE_INFINITY;

  get pausesAdmissions(): boolean {
    return this.#pausedAtMs !== undefined;
  }

  /** The end of the next turn must be reported, even if nothing happens in it. */
  get isWatching(): boolean {
    return this.#turnCount > 0;
  }

  accepted(): void {
    this.#hasAccepted = true;
  }

  turnEnded(nowMs: number): void {
    this.#turnCount = this.#hasAccepted ? this.#turnCount + 1 : 0;
    this.#hasAccepted = false;
    const isQueued = this.#turnCount >= QUEUED_TURNS;
    if (this.#pausedAtMs === undefined) {
      if (isQueued && nowMs >= this.#nextPauseAtMs) this.#pausedAtMs = nowMs;
      return;
    }
    const pausedMs = nowMs - this.#pausedAtMs;
    if (isQueued && pausedMs < PAUSE_MS_MAX) return;
    this.#pausedAtMs = undefined;
    this.#nextPauseAtMs = nowMs + pausedMs;
  }
}
