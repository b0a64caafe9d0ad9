// An open loop of one-step transactions in virtual time, with the real throttle and the real retry
// delays, against a model of a service. Without the scheduler, a call costs microseconds.

import type { Cancel, Clock } from '../../../../src/base/ports.ts';
import { nextAttempt } from '../../../../src/engine/patterns/attempts.ts';
import { DEFAULT_SCHEDULER_CONFIG } from '../../../../src/engine/scheduler/config.ts';
import { type CallOutcome, TargetThrottle } from '../../../../src/engine/targets/index.ts';
import { seededRandom } from '../../../support/scheduler-clock.ts';

const TARGET = 'http://s1:80';
const START_MS = 1_000_000;
const ERRORS = {
  '503': { detail: 'POST /a answered 503; only 200 means done', retryAfterMs: 0 },
  '429': { detail: 'POST /a answered 429; only 200 means done', retryAfterMs: 0 },
  'Retry-After': { detail: 'POST /a answered 429; only 200 means done', retryAfterMs: 30_000 },
  timeout: { detail: 'POST /a did not answer within 3000 ms', retryAfterMs: 0 },
  '502': { detail: 'POST /a answered 502; only 200 means done', retryAfterMs: 0 },
  'no result': { detail: '', retryAfterMs: 0 },
} as const;
export type ErrorName = keyof typeof ERRORS;

export interface Call {
  /** The transaction's place in the order of arrival, and its own random number. */
  readonly index: number;
  readonly account: number;
  /** New for each attempt. */
  readonly random: number;
  readonly second: number;
  readonly isOfBatch: boolean;
  /** The calls in flight, including this one. */
  readonly inflight: number;
}

export interface Scenario {
  readonly perSecond: number;
  readonly latencyMs: number;
  readonly seconds: number;
  readonly timeoutMs?: number;
  readonly rejectionMs?: number;
  /** Latencies vary by this fraction, up and down. */
  readonly spread?: number;
  /** A busy machine: requests, and responses, are delivered in bunches up to this far apart. */
  readonly stallMs?: number;
  /** Transactions arrive at equal intervals, as in the benchmarks. */
  readonly isPaced?: boolean;
  /** More transactions, on the first route unless they have a path. `waitMsMax` leaves them out. */
  readonly batch?: {
    readonly count: number;
    readonly fromSecond: number;
    readonly perSecond: number;
    readonly path?: string;
    /** No other transaction arrives meanwhile. */
    readonly isConsecutive?: boolean;
  };
  readonly routeCount?: number;
  readonly retryIntervalMs?: number;
  /** The error that a call gets within the capacity. */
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
  readonly path: string;
  readonly isOfBatch: boolean;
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
  const {
    capacity,
    errorOf,
    latencyMs,
    timeoutMs = 3_000,
    rejectionMs = 2,
    spread = 0.2,
  } = scenario;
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
    const workMs = latencyMs * (1 - spread + 2 * spread * jitter);
    if (error !== undefined) endIn(error === 'timeout' ? timeoutMs : rejectionMs, error);
    else if (capacity?.collapses !== true) endIn(workMs, undefined);
    else
      clock.after(workMs, () => {
        const late = excessCount > excessBefore ? capacity.error : undefined;
        endIn(late === 'timeout' ? timeoutMs - workMs : 0, late);
      });
  };
}

function linkOf({ stallMs }: Scenario, clock: Clock, seed: number): (deliver: () => void) => void {
  if (stallMs === undefined) return (deliver) => deliver();
  const random = seededRandom(seed);
  let nextMs = 0;
  return (deliver) => {
    const nowMs = clock.monotonicMs();
    if (nextMs < nowMs) nextMs = nowMs + Math.round(stallMs * random.next() ** 2);
    clock.after(nextMs - nowMs, deliver);
  };
}

function outcomeOf(error: ErrorName | undefined, durationMs: number): CallOutcome | undefined {
  if (error === undefined) return { kind: 'success', detail: '', durationMs };
  if (error === 'no result') return undefined;
  return { kind: 'unknown', detail: ERRORS[error].detail, durationMs };
}

/** Unless they are paced, arrivals are a Poisson process, which depends only on the seed. */
function* arrivalsOf({ perSecond, seconds, isPaced, batch }: Scenario, seed: number) {
  const random = seededRandom(seed);
  const gapMs = (): number =>
    (1_000 * (isPaced === true ? 1 : -Math.log(1 - random.next()))) / perSecond;
  const {
    count = 0,
    fromSecond = 0,
    perSecond: batchRate = 1,
    isConsecutive = false,
  } = batch ?? {};
  const batchMs = (n: number): number => 1_000 * (fromSecond + n / batchRate);
  for (let ms = 0; ms < 1_000 * seconds; ms += gapMs()) {
    if (isConsecutive && ms >= batchMs(0) && ms < batchMs(count)) continue;
    yield { ms, account: random.next(), isOfBatch: false };
  }
  for (let n = 0; n < count; n += 1) yield { ms: batchMs(n), account: 0, isOfBatch: true };
}

export function simulate(scenario: Scenario, seed: number, adaptiveConcurrency = true): Run {
  const { seconds, routeCount = 1, retryIntervalMs = 10_000 } = scenario;
  const clock = new WheelClock(1_000 * seconds);
  const nowMs = clock.monotonicMs;
  const random = seededRandom(-seed);
  const serve = serviceOf(scenario, clock);
  const [send, receive] = [linkOf(scenario, clock, 7 * seed), linkOf(scenario, clock, 11 * seed)];
  const throttle = new TargetThrottle(
    {
      clock,
      random: { next: () => 0 },
      nowMs,
      records: () => new Map(),
      wake: attempt,
      reachabilityChanged: () => undefined,
    },
    { ...DEFAULT_SCHEDULER_CONFIG, adaptiveConcurrency },
  );
  const paths = ['/a', '/b', '/c'];
  const pending: Pending[] = [];
  const waitsMs: number[] = [];
  const endedMs = { successes: [] as number[], errors: [] as number[] };

  function attempt(gid: string): void {
    const one = pending[Number(gid)]!;
    const { index, account, path, isOfBatch } = one;
    const beganMs = nowMs();
    const route = throttle.routeOf(TARGET, path, one.intervalMs > 0, beganMs);
    if (throttle.admit(route, { gid, type: 'saga', options: {} }, one.dueMs, beganMs) !== 'start') {
      throttle.evaluated(gid, new Set([route]));
      return;
    }
    if (one.intervalMs === 0) waitsMs[index] = beganMs - one.dueMs;
    const permits = route.began();
    throttle.evaluated(gid);
    const [second, inflight] = [clock.elapsedMs / 1_000, route.target.inflight];
    const call = { index, account, random: random.next(), second, isOfBatch, inflight };
    const ended: Respond = (error) => {
      throttle.ended(route, permits, TARGET, outcomeOf(error, nowMs() - beganMs));
      endedMs[error === undefined ? 'successes' : 'errors'].push(clock.elapsedMs);
      if (error !== undefined) retry(one, ERRORS[error].retryAfterMs);
    };
    send(() => serve(call, random.next(), (error) => receive(() => ended(error))));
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

  for (const { ms, account, isOfBatch } of arrivalsOf(scenario, seed)) {
    const index = pending.length;
    const path = isOfBatch ? (scenario.batch?.path ?? '/a') : paths[index % routeCount]!;
    pending.push({ index, account, path, isOfBatch, dueMs: START_MS + ms, intervalMs: 0 });
    waitsMs.push(1_000 * seconds - ms);
    clock.after(ms, () => attempt(String(index)));
  }
  clock.runToEnd();
  const rateOf = (times: readonly number[]) => (fromSecond: number) =>
    times.filter((ms) => ms >= 1_000 * fromSecond).length / (seconds - fromSecond);
  return {
    goodput: rateOf(endedMs.successes),
    errorRate: rateOf(endedMs.errors),
    waitMsMax: waitsMs.reduce(
      (most, ms, at) => (pending[at]!.isOfBatch ? most : Math.max(most, ms)),
      0,
    ),
  };
}
