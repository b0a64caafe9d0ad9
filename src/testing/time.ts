// Virtual time. It advances only while no code of the application is running (work.ts).
//
// An "exact" timer is one whose precise delay matters, such as a sleep. A "stop" is a timer that
// must fire on time for the test kit's own sake. All others are "lazy", such as request timeouts.
//
// Invariants
//   VT1. Timers fire in the order of their due times, and the cluster becomes idle between two.
//   VT2. Time never jumps past an exact or short timer, a stop, or the scheduler's next due time.
//   VT3. A lazy timer may be late, as in a process that was paused, but only in proportion to the
//        time for which nothing has happened. So skipping three idle days costs only a few Raft
//        heartbeats.

import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import type { Cancel } from '../base/ports.ts';
import { durationText } from './durations.ts';
import { ActivityTracker } from './work.ts';

/** Virtual time for the node's startup, which needs less. The test's time begins after it, at 0. */
export const START_MS = 50;
/**
 * While the application awaits nothing, no request can time out because of a lazy timer, so those
 * may be this many times later.
 */
const UNAWAITED_FACTOR = 100;
/**
 * Timers up to this delay are never late. The engine uses them to poll for its dispatch lease (the
 * leader's right to call services). Each jump in time ends that lease, so it would otherwise never
 * make a call.
 */
const SHORT_MS_MAX = 20;
/** When no work is scheduled, lazy timers get this much virtual time to schedule some. */
const IDLE_MS_MAX = 3_600_000;

/** The error for a goal that skipping time cannot reach. */
export class StalledError extends Error {
  override readonly name = 'StalledError';
  readonly reason: 'working' | 'idle' | 'limit';

  constructor(reason: StalledError['reason'], message: string) {
    super(message);
    this.reason = reason;
  }
}

/** A condition until which `drive` advances virtual time. */
export interface Goal {
  /** Describes what is missing, such as "the promise has not settled". */
  readonly missing: () => string;
  /** Is evaluated whenever everything is idle. */
  readonly isReached: () => boolean;
  /** Time is not skipped past this point. */
  readonly untilMs: number;
  /**
   * What can reach the goal: `time` alone, or the `cluster`'s scheduled work. With `unknown`,
   * untracked code may also reach it.
   */
  readonly needs: 'time' | 'cluster' | 'unknown';
}

/** A pending `drive` call. */
interface Driver extends Goal {
  readonly end: (error?: Error) => void;
}

interface Timer {
  readonly atMs: number;
  readonly isExact: boolean;
  /** A skip in time never jumps past this timer, but unlike an exact one it is no pending work. */
  readonly isStop: boolean;
  readonly fire: () => void;
}

export interface TimeDeps {
  /** When the cluster next has work on a transaction. */
  readonly nextDueMs: () => number;
  /** How long, in real time, virtual time may stand still while somebody waits for it. */
  readonly stallTimeoutMs: number;
}

export class VirtualTime {
  readonly work = new ActivityTracker(() => this.#wake());
  /** Is called when everything is idle. Returns true if it has started something. */
  onIdle: (() => boolean) | undefined;
  readonly #deps: TimeDeps;
  readonly #startMs = Date.now();
  #nowMs = -START_MS;
  #lastEventAtMs = -START_MS;
  /** The timers, in the order of their creation. */
  readonly #timers = new Set<Timer>();
  readonly #drivers = new Set<Driver>();
  /** Requests and timers that the application awaits. */
  #awaitedCount = 0;
  #deferredCount = 0;
  #hasActivity = false;
  #isTickScheduled = false;
  #realTimer: NodeJS.Timeout | undefined;
  #failure: Error | undefined;

  constructor(deps: TimeDeps) {
    this.#deps = deps;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  get wallMs(): number {
    return this.#startMs + this.#nowMs;
  }

  after(delayMs: number, fire: () => void, isExact: boolean): Cancel {
    return this.#add(delayMs, { isExact, isStop: delayMs <= SHORT_MS_MAX, fire });
  }

  /**
   * A timer for the test kit's own housekeeping. A skip stops there, and lazy timers are on time
   * again.
   */
  stopAfter(delayMs: number, fire: () => void): void {
    const stopped = (): void => {
      this.noteEvent();
      fire();
    };
    this.#add(delayMs, { isExact: false, isStop: true, fire: stopped });
  }

  #add(delayMs: number, { isExact, isStop, fire }: Omit<Timer, 'atMs'>): Cancel {
    const timer = { atMs: this.#nowMs + Math.max(0, Math.ceil(delayMs)), isExact, isStop, fire };
    this.#timers.add(timer);
    this.#wake();
    return () => void this.#timers.delete(timer);
  }

  defer(run: () => void): void {
    this.#deferredCount += 1;
    setImmediate(() => {
      this.#deferredCount -= 1;
      this.#wake();
      run();
    });
  }

  /** As if every process were paused: what falls due meanwhile happens afterwards, despite VT2. */
  pause(durationMs: number): void {
    this.#nowMs += durationMs;
    this.noteEvent();
    this.#wake();
  }

  /**
   * Notes that the application waits for something that may need time, until the returned function
   * is called.
   */
  beginWait(): () => void {
    let endWait: (() => void) | undefined = this.work.beginWait();
    this.#awaitedCount += 1;
    return () => {
      if (endWait !== undefined) this.#awaitedCount -= 1;
      endWait?.();
      endWait = undefined;
    };
  }

  /**
   * Resets the idle time. What follows may depend on lazy timers, so they are on time again (VT3).
   */
  noteEvent(): void {
    this.#lastEventAtMs = this.#nowMs;
  }

  /** Lets time pass until the goal is reached, or `early` settles. @throws StalledError */
  drive(goal: Goal, early?: PromiseLike<unknown>): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const endWait = this.work.beginWait();
      const end = (error?: Error): void => {
        this.#drivers.delete(driver);
        endWait();
        if (error === undefined) resolve();
        else reject(error);
      };
      const driver = { ...goal, end };
      this.#drivers.add(driver);
      const settled = (): void => end();
      early?.then(settled, settled);
    });
  }

  /** No timer fires any more, and whoever waits for time gets the error. */
  stop(error: Error): void {
    this.#failure ??= error;
    this.#timers.clear();
    clearTimeout(this.#realTimer);
    for (const driver of this.#drivers) driver.end(this.#failure);
  }

  #wake(): void {
    this.#hasActivity = true;
    if (this.#isTickScheduled || this.#failure !== undefined) return;
    this.#isTickScheduled = true;
    clearTimeout(this.#realTimer);
    this.work.outside(() => setImmediate(() => this.#tick()));
  }

  /** Acts only after a whole turn of the event loop in which nothing happened. */
  #tick(): void {
    if (this.#hasActivity || this.#deferredCount > 0) {
      this.#hasActivity = false;
      setImmediate(() => this.#tick());
      return;
    }
    this.#isTickScheduled = false;
    if (this.#failure === undefined && this.#act()) this.#wake();
  }

  /** Returns false if only the application or real time can change anything. */
  #act(): boolean {
    const first = this.#firstTimer(() => true);
    if (first !== undefined && first.atMs <= this.#nowMs) {
      this.#timers.delete(first);
      if (first.isExact) this.noteEvent();
      first.fire();
      return true;
    }
    const { working } = this.work;
    if (working !== undefined) {
      const hint = 'If it waits for the test or for time, use cluster.waitFor or cluster.sleep';
      const still = `${working.name} has worked for ${durationText(this.#deps.stallTimeoutMs)} of real time`;
      return this.#scheduleStallTimeout(
        'working',
        `${still}, and time stands still meanwhile. ${hint}`,
      );
    }
    if (this.onIdle?.() === true) return true;
    const nextMs = first?.atMs ?? Number.POSITIVE_INFINITY;
    return this.#drivers.size > 0 ? this.#skip(nextMs) : this.#advanceInRealTime(nextMs);
  }

  #skip(nextMs: number): boolean {
    const drivers = [...this.#drivers];
    const reached = drivers.find((driver) => driver.isReached());
    const late = drivers.find(({ untilMs }) => untilMs <= this.#nowMs);
    if (reached !== undefined) reached.end();
    else if (late !== undefined) {
      late.end(new StalledError('limit', `${late.missing()} in the time that \`within\` allows`));
    } else return this.#jump(drivers, nextMs);
    return true;
  }

  #jump(drivers: readonly Driver[], nextMs: number): boolean {
    const exactMs = this.#firstTimer(({ isExact }) => isExact)?.atMs ?? Number.POSITIVE_INFINITY;
    const dueMs = Math.min(exactMs, this.#deps.nextDueMs());
    const idleMs = this.#nowMs - this.#lastEventAtMs;
    if (dueMs === Number.POSITIVE_INFINITY && drivers.every(({ needs }) => needs !== 'time')) {
      const isKnown = drivers.every(({ needs }) => needs === 'cluster');
      const isOver = idleMs >= IDLE_MS_MAX || !(isKnown || this.#awaitedCount > 0);
      const why = 'and nothing is scheduled that could change that';
      const newest = drivers.at(-1);
      if (isOver && !isKnown)
        return this.#scheduleStallTimeout('idle', `${newest?.missing()}, ${why}`);
      if (isOver) {
        newest?.end(new StalledError('idle', `${newest.missing()}, ${why}`));
        return true;
      }
    }
    const limitMs = Math.min(...drivers.map(({ untilMs }) => untilMs));
    const lateMs = this.#awaitedCount > 0 ? idleMs : UNAWAITED_FACTOR * idleMs;
    const nextStopMs = this.#firstTimer(({ isStop }) => isStop)?.atMs ?? Number.POSITIVE_INFINITY;
    // If the due time has already come, advance only to the next timer: the scheduler has its own.
    const stopMs = dueMs > this.#nowMs ? dueMs : nextMs;
    this.#nowMs = Math.min(limitMs, stopMs, nextStopMs, nextMs + lateMs);
    if (this.#nowMs >= dueMs) this.noteEvent();
    return true;
  }

  /** Nobody skips time. It passes at its real speed while the application waits for it. */
  #advanceInRealTime(nextMs: number): boolean {
    if (this.#awaitedCount === 0 || nextMs === Number.POSITIVE_INFINITY) return false;
    this.#realTimer = setTimeout(() => {
      this.#nowMs = nextMs;
      this.#wake();
    }, nextMs - this.#nowMs);
    return false;
  }

  #scheduleStallTimeout(reason: StalledError['reason'], message: string): boolean {
    if (this.#drivers.size === 0) return false;
    this.#realTimer = setTimeout(() => {
      for (const driver of this.#drivers) driver.end(new StalledError(reason, message));
    }, this.#deps.stallTimeoutMs);
    return false;
  }

  #firstTimer(counts: (timer: Timer) => boolean): Timer | undefined {
    let first: Timer | undefined;
    for (const timer of this.#timers) {
      if (!counts(timer)) continue;
      if (first === undefined || timer.atMs < first.atMs) first = timer;
    }
    return first;
  }
}
