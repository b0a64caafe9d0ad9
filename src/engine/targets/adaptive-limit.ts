// A concurrency limit that follows a service's overload signals. Pure: the time is passed in.
//
// There is no limit until a tenth of the recent calls signal overload, so scattered errors cost
// nothing. The service's capacity is then taken to be a little under the highest concurrency at
// which a call has succeeded. Below that, each overload lowers the limit by one and each success
// raises it by one, as in TCP's slow start. Above it, probes raise the capacity in growing steps.
// If a probe makes the service collapse (overloads drive the limit down to half the capacity), a
// whole call timeout is lost, so the next probe waits much longer.

const UNLIMITED = Number.POSITIVE_INFINITY;
/** More than one, so that a single call that hangs does not block all calls to its URL path. */
export const LIMIT_MIN = 3;
const OVERLOAD_RATE_MIN = 0.1;
const OVERLOAD_COUNT_MIN = 5;
/**
 * Overloads are counted per window. A window ends after this many calls (or the peak concurrency,
 * if that is higher), or after `WINDOW_IDLE_MS` without calls.
 */
const WINDOW_CALLS_MIN = 50;
const WINDOW_IDLE_MS = 60_000;
const HEADROOM = 0.98;
const FIRST_STEP = 0.03;
/**
 * The capacity counts as found if a call succeeded at this fraction of the concurrency that caused
 * the overload.
 */
const CAPACITY_FOUND_RATIO = 0.75;
/**
 * The next probe waits for this many successes per overloaded call. After a collapse, it also waits
 * this many times the duration of the failed call.
 */
const PROBE_DELAY_FACTOR = 25;
/** The delay after a collapse doubles each time that a probe finds the capacity again. */
const PROBE_DELAY_DOUBLINGS_MAX = 3;
const PROBE_DELAY_MS_MAX = 120_000;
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

/** A snapshot of the limiter's state when a call began. */
export interface Permit {
  readonly epoch: number;
  readonly capacity: number;
  /** The calls in flight, including this one. */
  readonly inflight: number;
}

export interface CallResult {
  /** The error kind is undefined if the response was usable. */
  readonly errorKind: string | undefined;
  readonly durationMs: number;
  /** The calls in flight, including this one, plus the calls that wait. */
  readonly demand: number;
  /**
   * The call is a retry. The error may be specific to its transaction, so an overload does not
   * lower the capacity.
   */
  readonly isRetry: boolean;
}

export class AdaptiveLimit {
  #limit = UNLIMITED;
  #capacity = UNLIMITED;
  /** Counts the decreases. A call from before the last one says nothing about the new capacity. */
  #epoch = 0;
  #begunCount = 0;
  #endedCount = 0;
  #overloadCount = 0;
  #inflightMax = 0;
  #endedMs = 0;
  /** The highest concurrency at which a call has succeeded since the last decrease. */
  #successInflightMax = 0;
  /** How many decreases in a row have found the capacity. */
  #foundCount = 0;
  /** The next probe waits for this many successes, and until this time. */
  #successesDue = 0;
  #nextProbeAtMs = 0;
  #step = 0;
  #usedMs = 0;

  /** The limit is infinite while there is none. */
  get limit(): number {
    return Math.floor(this.#limit);
  }

  /** Removes a limit that has long been unused. Call it only while no call is queued. */
  liftIfUnused(nowMs: number): void {
    if (this.#limit === UNLIMITED || nowMs - this.#usedMs < UNUSED_MS) return;
    this.#limit = UNLIMITED;
    this.#capacity = UNLIMITED;
    this.#nextProbeAtMs = 0;
    this.#foundCount = 0;
  }

  /** Raises the limit when other calls show that the service is healthy. */
  raise(by: number, limitMax: number): void {
    if (this.#limit >= limitMax) return;
    this.#limit += by;
    this.#capacity = Math.max(this.#capacity, Math.ceil(this.#limit));
  }

  began(inflight: number): Permit {
    this.#begunCount += 1;
    if (inflight > this.#inflightMax) this.#inflightMax = inflight;
    return { epoch: this.#epoch, capacity: this.#capacity, inflight };
  }

  /** `inflight` counts the calls that still run. */
  ended(permit: Permit, result: CallResult, inflight: number, nowMs: number): void {
    const isOver = this.#endedCount >= Math.max(WINDOW_CALLS_MIN, this.#inflightMax);
    const isOld =
      this.#endedCount > 0 && nowMs - result.durationMs - this.#endedMs > WINDOW_IDLE_MS;
    if (isOver || isOld) this.#beginWindow(inflight + 1);
    this.#endedMs = nowMs;
    if (permit.epoch === this.#epoch) this.#endedCount += 1;
    if (result.errorKind === undefined) this.#succeeded(permit, result, nowMs);
    else if (isOverload(result.errorKind)) this.#overloaded(permit, result, nowMs);
  }

  #beginWindow(inflight: number): void {
    this.#begunCount = 0;
    this.#endedCount = 0;
    this.#overloadCount = 0;
    this.#inflightMax = inflight;
  }

  #succeeded(permit: Permit, { demand }: CallResult, nowMs: number): void {
    if (permit.inflight > this.#successInflightMax) this.#successInflightMax = permit.inflight;
    if (this.#limit < this.#capacity) this.#limit += 1;
    if (2 * demand <= this.#limit) return;
    this.#usedMs = nowMs;
    if (permit.capacity !== this.#capacity || 2 * demand <= this.#capacity) return;
    this.#successesDue -= 1;
    if (this.#successesDue > 0 || nowMs < this.#nextProbeAtMs) return;
    const least = Math.ceil(FIRST_STEP * this.#capacity);
    this.#step = Math.min(this.#capacity, Math.max(least, 2 * this.#step));
    this.#capacity += this.#step;
    this.#successesDue = Math.ceil(this.#capacity / 2);
  }

  #overloaded(permit: Permit, { durationMs, isRetry }: CallResult, nowMs: number): void {
    this.#limit = Math.max(LIMIT_MIN, this.#limit - 1);
    if (permit.epoch !== this.#epoch) {
      const hasCollapsed = this.#limit <= Math.max(LIMIT_MIN, this.#capacity / 2);
      if (this.#foundCount === 0 || !hasCollapsed) return;
      const factor =
        PROBE_DELAY_FACTOR * 2 ** Math.min(PROBE_DELAY_DOUBLINGS_MAX, this.#foundCount - 1);
      this.#nextProbeAtMs = nowMs + Math.min(PROBE_DELAY_MS_MAX, factor * durationMs);
    } else if (!isRetry) {
      this.#overloadCount += 1;
      // Calls that still run count as healthy, because a rejection comes sooner than a success.
      const callCount = Math.max(this.#begunCount, this.#inflightMax);
      if (this.#overloadCount >= Math.max(OVERLOAD_COUNT_MIN, OVERLOAD_RATE_MIN * callCount))
        this.#decrease(nowMs);
    }
  }

  #decrease(nowMs: number): void {
    const tried = Math.min(this.#capacity, this.#inflightMax);
    const proven = Math.min(this.#successInflightMax, tried);
    const wasLimited = this.#capacity !== UNLIMITED;
    const isFound = wasLimited && proven > 0 && proven + 1 >= CAPACITY_FOUND_RATIO * tried;
    this.#foundCount = isFound ? this.#foundCount + 1 : 0;
    // Without any success it is an outage, which says nothing about the capacity.
    if (proven > 0 || !wasLimited)
      this.#capacity = Math.max(LIMIT_MIN, Math.floor(HEADROOM * (proven > 0 ? proven : tried)));
    const acceptedCount = tried - this.#overloadCount;
    this.#limit = Math.max(LIMIT_MIN, Math.min(this.#limit, this.#capacity, acceptedCount));
    this.#successesDue = isFound ? PROBE_DELAY_FACTOR * this.#overloadCount : this.#capacity;
    this.#successInflightMax = 0;
    this.#step = 0;
    this.#usedMs = nowMs;
    this.#epoch += 1;
    this.#beginWindow(0);
  }
}
