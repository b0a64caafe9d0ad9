// Counts unfinished and stuck transactions. The first count reads them all and keeps a summary of
// each; later counts read only those that changed.
//
// Invariants
//   SU1. When the index has been walked, every unfinished transaction has a current sketch or is
//        marked as unread, unless something was dropped for lack of room. A count is called
//        complete only if nothing is unread and nothing was dropped.
//   SU2. Memory and the time of one count are bounded. A count whose time is up is continued by the
//        next one.
//   SU3. Transactions that only wait, such as sleeping workflows, have a bound of their own. So
//        however many there are, they hide no stuck one.

import type { Clock } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import {
  activeRange,
  dueOfKey,
  IncompleteTransactionError,
  type Key,
  type ReadableState,
  readNow,
  type StateReader,
} from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';
import type { Circumstances } from './explanation.ts';
import { type Sketch, sketchOf, type Tally, tallyOf } from './tally.ts';

export interface SurveyDeps {
  readonly store: {
    readonly apply: ReadableState;
    readonly reader: Pick<StateReader, 'range'>;
    readonly appliedIndex: number;
  };
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly circumstances: () => Circumstances;
}

export interface Count extends Tally {
  readonly isComplete: boolean;
  readonly index: number;
}

const WEIGHT_MAX = 100_000;
/** Of those that wait for longer than `ASLEEP_MS_MIN`, as a multiple of the other bound. */
const ASLEEP_FACTOR = 5;
const ASLEEP_MS_MIN = 60_000;
const COUNT_MS_MAX = 4_000;
const KEYS_AT_ONCE = 1_000;
const PACE = { workMs: 4, restMs: 2 };

export class Survey {
  readonly #deps: SurveyDeps;
  readonly #weightMax: number;
  readonly #sketches = new Map<string, Sketch>();
  readonly #unread = new Set<string>();
  /** Those of the sketches that SU3 is about. */
  readonly #asleep = new Set<string>();
  #hasDroppedAsleep = false;
  /** Of the other sketches. */
  #weight = 0;
  /** Where the walk through the index goes on. Undefined: it has ended. */
  #walkFrom: Key | undefined = activeRange().gte;
  #hasDropped = false;
  #counting: Promise<Count> | undefined;

  constructor(deps: SurveyDeps, weightMax = WEIGHT_MAX) {
    this.#deps = deps;
    this.#weightMax = weightMax;
  }

  changed(gid: string): void {
    this.#forget(gid);
    if (this.#room() > 0) this.#unread.add(gid);
    else if (!this.#unread.has(gid)) this.#hasDropped = true;
  }

  ended(gid: string): void {
    this.#forget(gid);
    this.#unread.delete(gid);
  }

  /** It hears of no more changes. A count that is in progress cannot be complete any more. */
  abandon(): void {
    this.#hasDropped = true;
  }

  /** Concurrent callers share one count. It reflects the state at its end, so none is stale. */
  count(): Promise<Count> {
    this.#counting ??= this.#count().finally(() => {
      this.#counting = undefined;
    });
    return this.#counting;
  }

  async #count(): Promise<Count> {
    const { clock, store, circumstances } = this.#deps;
    const untilMs = clock.monotonicMs() + COUNT_MS_MAX;
    const { nowMs } = circumstances();
    if (this.#hasDropped && this.#room() > this.#weightMax / 10) {
      this.#hasDropped = false;
      this.#walkFrom = activeRange().gte;
    }
    if (this.#hasDroppedAsleep && this.#asleep.size < (ASLEEP_FACTOR * this.#weightMax) / 2) {
      this.#hasDroppedAsleep = false;
      this.#walkFrom = activeRange().gte;
    }
    for (const [gid, { validUntilMs }] of this.#sketches)
      if (validUntilMs <= nowMs) this.changed(gid);
    const timeSlice = new TimeSlice(clock, PACE);
    while (clock.monotonicMs() < untilMs) {
      this.#readUnread(timeSlice);
      if (this.#unread.size > 0) await timeSlice.yieldIfOver();
      else if (this.#walkFrom === undefined || this.#hasDropped) break;
      else await this.#walk(this.#walkFrom);
    }
    const isComplete =
      this.#unread.size === 0 &&
      this.#walkFrom === undefined &&
      !this.#hasDropped &&
      !this.#hasDroppedAsleep;
    return {
      ...tallyOf(this.#sketches, circumstances()),
      isComplete,
      index: store.appliedIndex,
    };
  }

  /** `changed` catches a transaction that moves in the index meanwhile. */
  async #walk(gte: Key): Promise<void> {
    const pairs = await this.#deps.store.reader.range({
      gte,
      lt: activeRange().lt,
      limit: KEYS_AT_ONCE,
    });
    for (const [key] of pairs) {
      const { gid } = dueOfKey(key);
      if (!this.#sketches.has(gid)) this.changed(gid);
    }
    const last = pairs[KEYS_AT_ONCE - 1];
    this.#walkFrom = last && `${last[0]}\x00`;
  }

  #readUnread(timeSlice: TimeSlice): void {
    const { store, circumstances } = this.#deps;
    const { nowMs } = circumstances();
    for (const gid of this.#unread) {
      const transaction = readAtOnce(store.apply, gid);
      const sketch = transaction && sketchOf(transaction, nowMs);
      this.#unread.delete(gid);
      if (sketch !== undefined) this.#keep(gid, sketch, nowMs);
      if (timeSlice.isOver) return;
    }
  }

  #keep(gid: string, sketch: Sketch, nowMs: number): void {
    const { obstacles, ifHeld, validUntilMs } = sketch;
    if (obstacles.length + ifHeld.length === 0 && validUntilMs > nowMs + ASLEEP_MS_MIN) {
      if (this.#asleep.size >= ASLEEP_FACTOR * this.#weightMax) this.#hasDroppedAsleep = true;
      else {
        this.#sketches.set(gid, sketch);
        this.#asleep.add(gid);
      }
      return;
    }
    if (this.#weight + weightOf(sketch) > this.#weightMax) {
      this.#hasDropped = true;
      return;
    }
    this.#sketches.set(gid, sketch);
    this.#weight += weightOf(sketch);
  }

  #forget(gid: string): void {
    const sketch = this.#sketches.get(gid);
    if (sketch === undefined) return;
    this.#sketches.delete(gid);
    if (!this.#asleep.delete(gid)) this.#weight -= weightOf(sketch);
  }

  #room(): number {
    return this.#weightMax - this.#weight - this.#unread.size;
  }
}

/** A transaction that waits for many targets counts as that many transactions. */
function weightOf({ obstacles, ifHeld }: Sketch): number {
  return Math.max(1, obstacles.length + ifHeld.length);
}

/** One that lacks records is left out. */
function readAtOnce(state: ReadableState, gid: string): Transaction | undefined {
  try {
    return readNow(state, gid, 'withoutPayloads');
  } catch (error) {
    if (error instanceof IncompleteTransactionError) return undefined;
    throw error;
  }
}
