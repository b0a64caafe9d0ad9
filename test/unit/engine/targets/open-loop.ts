// An open loop of one-step transactions in virtual time, with the real throttle and the real retry
// delays, against a model of a service. Without the scheduler, a call costs microseconds.

import type { Cancel, Clock } from '../../../../src/base/ports.ts';
import { nextAttempt } from '../../../../src/engine/patterns/attempts.ts';
import { DEFAULT_SCHEDULER_CONFIG } from '../../../../src/engine/scheduler/config.ts';
import { TargetThrottle } from '../../../../src/engine/targets/index.ts';
import { seededRandom } from '../../../helpers/scheduler-clock.ts';

const TARGET = 'http://s1:80';
const START_MS = 1_000_000;
const REJECTION_MS = 2;
const ERRORS = {
  '503': { detail: 'POST /a answered 503; only 200 means done', retryAfterMs: 0 },
  '429': { detail: 'POST /a answered 429; only 200 means done', retryAfterMs: 0 },
  'Retry-After': { detail: 'POST /a answered 429; only 200 means done', retryAfterMs: 30_000 },
  timeout: { detail: 'POST /a did not answer within 3000 ms', retryAfterMs: 0 },
} as const;
export type ErrorName = keyof typeof ERRORS;

export interface Call {
  /** The transaction's place in the order of arrival, and its own random number. */
  readonly index: number;
  readonly account: number;
  /** New for each attempt. */
  readonly random: number;
  readonly second: number;
}

export interface Scenario {
  readonly perSecond: number;
  readonly latencyMs: number;
  readonly seconds: number;
  readonly timeoutMs?: number;
  readonly routeCount?: number;
  readonly retryIntervalMs?: number;
  /** The error that a call gets at any concurrency. */
  readonly errorOf?: (call: Call) => ErrorName | undefined;
  /** Above this concurrency, the excess calls get the error or, if it collapses, all that run. */
  readonly capacity?: {
    readonly calls: number;
    readonly error: ErrorName;
    readonly collapses: boolean;
  };
}

export interface Run {
  /** Calls per second, from the given second to the end. */
  goodput(fromSecond: number): number;
  errorRate(fromSecond: number): number;
  /** The longest that a first attempt has waited in the throttle, or still does. */
  readonly waitMsMax: number;
}

interface Pending {
  readonly index: number;
  readonly account: number;
  dueMs: number;
  /** Zero until the first error. */
  intervalMs: number;
}

/** Synchronous, with one list of timers for each millisecond. */
class WheelClock implements Clock {
  elapsedMs = 0;
  readonly #timers: ((() => void)[] | undefined)[];

  constructor(durationMs: number) {
    this.#timers = new Array<undefined>(durationMs);
  }

  readonly monotonicMs = (): number => START_MS + this.elapsedMs;
  readonly wallMs = this.monotonicMs;

  after(delayMs: number, run: () => void): Cancel {
    const atMs = this.elapsedMs + Math.round(delayMs);
    const timers = this.#timers[atMs] ?? [];
    if (atMs < this.#timers.length) this.#timers[atMs] = timers;
    const at = timers.push(run) - 1;
    return () => {
      timers[at] = () => undefined;
    };
  }

  defer(run: () => void): void {
    this.after(0, run);
  }

  runToEnd(): void {
    for (; this.elapsedMs < this.#timers.length; this.elapsedMs += 1) {
      const timers = this.#timers[this.elapsedMs];
      if (timers === undefined) continue;
      for (const run of timers) run();
      this.#timers[this.elapsedMs] = undefined;
    }
  }
}

type Respond = (error: ErrorName | undefined) => void;

function serviceOf(
  scenario: Scenario,
  clock: Clock,
): (call: Call, jitter: number, respond: Respond) => void {
  const { capacity, errorOf, latencyMs, timeoutMs = 3_000 } = scenario;
  let runningCount = 0;
  let excessCount = 0;
  return (call, jitter, respond) => {
    const excessBefore = excessCount;
    const endIn = (delayMs: number, error: ErrorName | undefined): void => {
      clock.after(delayMs, () => {
        runningCount -= 1;
        respond(error);
      });
    };
    runningCount += 1;
    const isExcess = capacity !== undefined && runningCount > capacity.calls;
    if (isExcess) excessCount += 1;
    const error = isExcess && !capacity.collapses ? capacity.error : errorOf?.(call);
    const workMs = latencyMs * (0.8 + 0.4 * jitter);
    if (error !== undefined) endIn(error === 'timeout' ? timeoutMs : REJECTION_MS, error);
    else if (capacity?.collapses !== true) endIn(workMs, undefined);
    else
      clock.after(workMs, () => {
        const late = excessCount > excessBefore ? capacity.error : undefined;
        endIn(late === 'timeout' ? timeoutMs - workMs : 0, late);
      });
  };
}

/** Arrivals are a Poisson process, which depends only on the seed. */
export function simulate(scenario: Scenario, seed: number, adaptiveConcurrency = true): Run {
  const { perSecond, seconds, routeCount = 1, retryIntervalMs = 10_000 } = scenario;
  const clock = new WheelClock(1_000 * seconds);
  const nowMs = clock.monotonicMs;
  const [arrivals, random] = [seededRandom(seed), seededRandom(-seed)];
  const serve = serviceOf(scenario, clock);
  const throttle = new TargetThrottle(
    { clock, nowMs, records: () => new Map(), wake: attempt, reachabilityChanged: () => undefined },
    { ...DEFAULT_SCHEDULER_CONFIG, adaptiveConcurrency },
  );
  const paths = ['/a', '/b', '/c'];
  const pending: Pending[] = [];
  const waitsMs: number[] = [];
  const endedMs = { successes: [] as number[], errors: [] as number[] };

  function attempt(gid: string): void {
    const one = pending[Number(gid)]!;
    const { index, account } = one;
    const beganMs = nowMs();
    const route = throttle.routeOf(TARGET, paths[index % routeCount]!, one.intervalMs > 0, beganMs);
    if (throttle.admit(route, gid, one.dueMs, beganMs) !== 'start') {
      throttle.evaluated(gid, new Set([route]));
      return;
    }
    if (one.intervalMs === 0) waitsMs[index] = beganMs - one.dueMs;
    const permits = route.began();
    throttle.evaluated(gid);
    const call = { index, account, random: random.next(), second: clock.elapsedMs / 1_000 };
    serve(call, random.next(), (error) => {
      throttle.ended(route, permits, TARGET, {
        kind: error === undefined ? 'success' : 'unknown',
        detail: error === undefined ? '' : ERRORS[error].detail,
        durationMs: nowMs() - beganMs,
      });
      endedMs[error === undefined ? 'successes' : 'errors'].push(clock.elapsedMs);
      if (error !== undefined) retry(one, ERRORS[error].retryAfterMs);
    });
  }

  function retry(one: Pending, retryAfterMs: number): void {
    const { retryAtMs = 0, intervalMs } = nextAttempt({
      row: one,
      outcome: 'unknown',
      isEarly: false,
      baseIntervalMs: retryIntervalMs,
      capMs: DEFAULT_SCHEDULER_CONFIG.retryIntervalMsMax,
      random: random.next(),
      nowMs: nowMs(),
    });
    one.intervalMs = intervalMs;
    one.dueMs = Math.max(retryAtMs, nowMs() + retryAfterMs);
    clock.after(one.dueMs - nowMs(), () => attempt(String(one.index)));
  }

  const gapMs = (): number => (-1_000 * Math.log(1 - arrivals.next())) / perSecond;
  for (let ms = 0; ms < 1_000 * seconds; ms += gapMs()) {
    const index = pending.length;
    pending.push({ index, account: arrivals.next(), dueMs: START_MS + ms, intervalMs: 0 });
    waitsMs.push(1_000 * seconds - ms);
    clock.after(ms, () => attempt(String(index)));
  }
  clock.runToEnd();
  const rateOf = (times: readonly number[]) => (fromSecond: number) =>
    times.filter((ms) => ms >= 1_000 * fromSecond).length / (seconds - fromSecond);
  return {
    goodput: rateOf(endedMs.successes),
    errorRate: rateOf(endedMs.errors),
    waitMsMax: waitsMs.reduce((most, ms) => Math.max(most, ms), 0),
  };
}
