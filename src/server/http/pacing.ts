// Lets everybody else have a turn while large answers are made, however many of them at the same time.
//
// One of them at a time goes on for a moment, and then all of them rest for longer than that. So most of the
// node's time is left to everybody else. The one that goes on is the one that has had the fewest turns,
// because most answers are short. Of those that are known to be long it is the one that was begun first, so
// that few are half made.

import { CrowdedError } from '../listener/admission.ts';
import type { ApiRequest } from './route.ts';

/** To carry out one request takes the nodes tens of turns of the event loop, and some are longer by this. */
const TURN_MS = 2;
/** From the begin of one turn to that of the next. */
const PERIOD_MS = 8;
/** An answer that has had so many is long. */
const LONG_TURNS = 4;

interface Waiting {
  readonly pacing: Pacing;
  readonly goOn: () => void;
}

let begunCount = 0;
let waiting: readonly Waiting[] = [];

/** One for each answer, from its begin to its end. */
export class Pacing {
  readonly #order = begunCount++;
  #turnStartMs = performance.now();
  #turns = 0;

  /** To be awaited between pieces of work, each of which takes a few milliseconds at most. */
  async breathe(): Promise<void> {
    if (performance.now() - this.#turnStartMs < TURN_MS) return;
    await new Promise<void>((goOn) => {
      if (waiting.length === 0) setTimeout(resumeNext, PERIOD_MS);
      waiting = [...waiting, { pacing: this, goOn }];
    });
    this.#turns += 1;
    this.#turnStartMs = performance.now();
  }

  goesBefore(other: Pacing): boolean {
    const turns = Math.min(this.#turns, LONG_TURNS);
    const turnsOfOther = Math.min(other.#turns, LONG_TURNS);
    return turns === turnsOfOther ? this.#order < other.#order : turns < turnsOfOther;
  }
}

function resumeNext(): void {
  const next = waiting.reduce((a, b) => (b.pacing.goesBefore(a.pacing) ? b : a));
  waiting = waiting.filter((one) => one !== next);
  if (waiting.length > 0) setTimeout(resumeNext, PERIOD_MS);
  next.goOn();
}

// ------------------------------------------------------------------------------------------------
// Requests that are much work, such as lists, are served a few at a time (P8). The others wait in line.
//
// Waiting costs this node nothing. Whoever is refused asks again at once, and a thousand refusals are as much
// work as a list. So only those who find a long line are refused.

export class FewAtATime {
  readonly #limits: { readonly atOnceMax: number; readonly waitingMax: number };
  readonly #waiting: (() => void)[] = [];
  #atOnce = 0;

  constructor(limits: { readonly atOnceMax: number; readonly waitingMax: number }) {
    this.#limits = limits;
  }

  /** @throws CrowdedError when too many wait, or nobody waits for this one any more */
  async serve<T>({ isGone }: Pick<ApiRequest, 'isGone'>, work: () => Promise<T>): Promise<T> {
    const { atOnceMax, waitingMax } = this.#limits;
    if (this.#atOnce < atOnceMax) this.#atOnce += 1;
    else if (this.#waiting.length >= waitingMax) throw new CrowdedError();
    // Whoever is done hands over the place.
    else await new Promise<void>((begin) => this.#waiting.push(begin));
    try {
      if (isGone()) throw new CrowdedError();
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#atOnce -= 1;
      else next();
    }
  }
}
