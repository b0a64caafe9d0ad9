// The gids of the transactions that wait to call one route (URL path or gRPC method) of a target
// service. Retries after an overload have their own queue and an additional adaptive concurrency
// limit, so that calls which always time out delay each other, and not the new ones. All other
// calls count as first attempts.
//
// The `backlog` has built up while the route was paused or down, and drains at a limited *release
// rate*. The `limitQueue` waits only for the rate and concurrency limits. A new call need not wait
// for the backlog, so a busy service that has recovered is not capped at the release rate.
//
// A transaction whose turn has come is woken. It must be read from the state first, and a
// concurrency slot is reserved for it meanwhile (`reservations`). The limits are applied only when
// its call starts, so a slow read cannot lead to a burst.

import { GidQueue } from '../../base/unique-queue.ts';
import { AdaptiveLimit, type CallResult, LIMIT_MIN, type Permit } from './adaptive-limit.ts';
import { FairQueue } from './fair-queue.ts';
import type { Gate } from './gate.ts';

/** The reasons for which a call can wait (docs/reference/targets.md). */
export type WaitLimit =
  | 'pause'
  | 'circuit'
  | 'concurrency'
  | 'rate'
  /** The rate at which the backlog of a pause or an outage drains. */
  | 'release'
  | 'adaptive'
  /** The node's limit of concurrent calls. */
  | 'connections'
  /** The scheduler's capacity for running transactions. */
  | 'node';

/** The weight of one call in the moving average of the retries' successes. */
const SUCCESS_SMOOTHING = 0.1;
const RETRY_WEIGHT_MIN = 0.05;

export interface Permits {
  readonly routePermit: Permit;
  readonly retryPermit: Permit | undefined;
}

export class RouteQueue<Target> {
  readonly target: Target;
  readonly route: string;
  /** The queue of first attempts, which may be this one. */
  readonly firstAttemptQueue: RouteQueue<Target>;
  /** The queue of retries. Only the queue of first attempts has one, after the first retry. */
  retries: RouteQueue<Target> | undefined;
  /**
   * The adaptive concurrency limit of the whole route. In the queue of retries, that of the retries
   * alone.
   */
  readonly adaptive = new AdaptiveLimit();
  /**
   * The operator's pauses and limits that apply, one gate each for the target and then for its path
   * prefixes, the shortest first.
   */
  gates: readonly Gate[];
  inflight = 0;
  /** Whether its calls make a worker run a typed workflow (shared-budget.ts). */
  isForCallbacks = false;
  /** The gids that built up during a pause or an outage. They drain at the release rate. */
  readonly backlog = new GidQueue();
  /** The gids that wait only for a rate or concurrency limit. */
  readonly limitQueue = new FairQueue();
  /** The woken transactions, which have a slot reserved. True if the release rate applies. */
  readonly reservations = new Map<string, boolean>();
  /** Since when each queued or woken transaction has waited, the oldest first. */
  readonly held = new Map<string, number>();
  /** Since when each transaction has waited for capacity in the scheduler. */
  readonly deferred = new Map<string, number>();
  /** Since when each call has waited in its transport for a connection. */
  readonly unsent = new Map<string, number>();
  /** A moving average. It stays at one in the queue of first attempts. */
  #successShare = 1;
  /** Retries are not sampled meanwhile, so that no new limit stops them before each has had a turn. */
  #isProbing = false;

  constructor(
    target: Target,
    route: string,
    gates: readonly Gate[],
    firstAttemptQueue?: RouteQueue<Target>,
  ) {
    this.target = target;
    this.route = route;
    this.firstAttemptQueue = firstAttemptQueue ?? this;
    this.gates = gates;
  }

  /** Whether its backlog is released to find a retry that succeeds, and not after a recovery. */
  get isProbing(): boolean {
    return this.#isProbing;
  }

  get isOfRetries(): boolean {
    return this.firstAttemptQueue !== this;
  }

  /**
   * Of the queues that compete for a slot, the one with the least gets it. Retries weigh as much as
   * they succeed, or those that always time out would hold half of the slots.
   */
  get loadPerWeight(): number {
    return this.#load(true) / Math.max(RETRY_WEIGHT_MIN, this.#successShare);
  }

  /** How many more calls the adaptive limits allow. The flag also counts reserved slots as used. */
  adaptiveHeadroom(countsReserved: boolean): number {
    const { firstAttemptQueue } = this;
    const own = this.#load(countsReserved);
    const sibling = this.isOfRetries ? firstAttemptQueue : this.retries;
    const other = sibling === undefined ? 0 : sibling.#load(countsReserved);
    const shared = firstAttemptQueue.adaptive.limit - own - other;
    return this.isOfRetries
      ? Math.min(this.adaptive.limit - own, shared)
      : Math.max(LIMIT_MIN - own, shared);
  }

  liftUnusedLimits(nowMs: number): void {
    if (this.held.size === 0) this.adaptive.liftIfUnused(nowMs);
    if (this.isOfRetries) this.firstAttemptQueue.liftUnusedLimits(nowMs);
  }

  get isIdle(): boolean {
    return this.inflight + this.held.size + this.deferred.size === 0;
  }

  get isLimited(): boolean {
    return this.gates.some((gate) => gate.isLimited);
  }

  /** The most specific gate that has a release rate, or else the target's. */
  get releasingGate(): Gate | undefined {
    return (
      this.gates.findLast(({ rules }) => rules.limits.releasePerSecond !== null) ?? this.gates[0]
    );
  }

  /**
   * Counts a call as in flight. Pass the result to `ended`. Each limit samples only the calls of its
   * own queue, because transactions that always fail make up far more of the retries.
   */
  began(): Permits {
    this.#addInflight(1);
    const { adaptive, retries } = this.firstAttemptQueue;
    const inflight = this.#routeInflight;
    this.#isProbing &&= this.backlog.size > 0;
    return {
      routePermit: adaptive.began(inflight, !this.isOfRetries),
      retryPermit: retries?.adaptive.began(inflight, this.isOfRetries && !this.#isProbing),
    };
  }

  /** Counts a call as ended. Without a result, it says nothing about the service. */
  ended(
    { routePermit, retryPermit }: Permits,
    result: CallResult | undefined,
    nowMs: number,
    pacedMax = Number.POSITIVE_INFINITY,
  ): void {
    const { adaptive, retries, inflight, held } = this.firstAttemptQueue;
    const retryDemand = retries === undefined ? 0 : retries.inflight + retries.held.size;
    const outagesBefore = this.#outageCount;
    adaptive.ended(routePermit, result, inflight + held.size + retryDemand, nowMs);
    if (retryPermit !== undefined) retries?.adaptive.ended(retryPermit, result, retryDemand, nowMs);
    this.#addInflight(-1);
    if (retries !== undefined && this.#outageCount > outagesBefore) retries.#release(pacedMax);
    if (retries !== undefined && result !== undefined && result.errorKind === undefined)
      retries.#isProbing = false;
    if (!this.isOfRetries || result === undefined) return;
    const success = result.errorKind === undefined ? 1 : 0;
    this.#successShare += SUCCESS_SMOOTHING * (success - this.#successShare);
  }

  /** Takes the next gid to wake from one of the two queues, and reserves a slot for it. */
  reserve(queue: GidQueue | FairQueue): string {
    const gid = queue.take() ?? '';
    if (!this.reservations.has(gid)) for (const gate of this.gates) gate.reservedCount += 1;
    this.reservations.set(gid, queue === this.backlog);
    return gid;
  }

  /** Frees the slot that was reserved for a woken transaction. */
  endReservation(gid: string): void {
    if (this.reservations.delete(gid)) for (const gate of this.gates) gate.reservedCount -= 1;
  }

  /**
   * Puts `limitQueue` under the release rate, so that its calls do not all start at once after a
   * pause or an outage, or when its limits are removed.
   */
  moveLimitQueueToBacklog(): void {
    for (let gid = this.limitQueue.take(); gid !== undefined; gid = this.limitQueue.take())
      this.backlog.add(gid);
  }

  /**
   * Paces the queued retries after their limit was lifted without a success. Started all at once,
   * they would flood the node.
   */
  #release(pacedMax: number): void {
    if (this.backlog.size + this.limitQueue.size >= pacedMax) return;
    this.moveLimitQueueToBacklog();
    this.#isProbing = true;
  }

  get #outageCount(): number {
    const { adaptive, retries } = this.firstAttemptQueue;
    return adaptive.outageCount + (retries?.adaptive.outageCount ?? 0);
  }

  get #routeInflight(): number {
    return this.firstAttemptQueue.inflight + (this.firstAttemptQueue.retries?.inflight ?? 0);
  }

  #load(countsReserved: boolean): number {
    return this.inflight + (countsReserved ? this.reservations.size : 0);
  }

  #addInflight(count: number): void {
    this.inflight += count;
    for (const gate of this.gates) gate.inflight += count;
  }
}
