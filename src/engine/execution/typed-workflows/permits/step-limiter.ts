// Replicated bookkeeping of one target service's rate and concurrency limits, for workflow steps
// that workers run: who holds a permit to call, when the rate limits allow the next call, and who
// waits. A queued workflow is woken by a callback to its worker. The capacity that is reserved for
// it meanwhile is stored as an `invitation`.
//
// Invariants
//   PL1. A permit counts until the workflow's run returns it, or the run's lease (its right to
//        execute the workflow) expires. Nobody can renew a lease without a leader, so a new Raft
//        term extends every permit by one lease period.
//   PL2. A reservation keeps capacity from others, but allows no call: only a permit does. So a
//        workflow that wakes late cannot cause a burst.
//   PL3. Each worker has queues of its own. Once it has let a reservation expire, no capacity is
//        reserved for it and it is only probed, until it responds. So a worker that is down does
//        not block the others.
//   PL4. The leader's own calls count against the same limits (targets/shared-budget.ts).

import { assertThat } from '../../../../raft/index.ts';
import { Catalog, type MutableState, type ReadableState } from '../../../state/index.ts';
import {
  BURST_MS,
  hashPayload,
  type OwnCalls,
  type OwnCallsOf,
  type StepUsage,
} from '../../../transaction/index.ts';
import {
  allRulesOf,
  type CallRules,
  defaultTargetRecord,
  pauseOf,
  TARGETS,
  type TargetLimits,
  type TargetRecord,
  targetAsOf,
} from '../../target-records.ts';
import type { LogTime } from '../draft.ts';
import { lengthOf, type Queue } from './queue.ts';

/** One workflow's permits or reservations, under the limits of these path prefixes. */
interface Allocation {
  readonly gid: string;
  readonly prefixes: readonly string[];
  readonly count: number;
  readonly untilMs: number;
}

interface Reservation extends Allocation {
  /** The worker's shared queue, so that a missed reservation affects all of its names (PL3). */
  readonly queue: string;
}

/** One target's permits, reservations (`invitations`) and rate limiter state. */
interface LimiterState {
  readonly term: number;
  readonly permits: readonly Allocation[];
  readonly invitations: readonly Reservation[];
  /**
   * For each prefix, when the next call would start if all were evenly spaced (GCRA's theoretical
   * arrival time).
   */
  readonly paces: readonly (readonly [prefix: string, atMs: number])[];
}

/**
 * Who requests capacity. `reserved`: a woken workflow that uses its reservation, and need not leave
 * capacity for other reservations. `unreserved`: a workflow with none. `leader`: the leader, which
 * decides whether to wake a queued workflow.
 */
type Requester = 'reserved' | 'unreserved' | 'leader';

/** The replicated state of each target's rate and concurrency limiter. */
export const LIMITER_STATES = new Catalog<LimiterState>('permits', TARGETS.countMax);
/** The queues of each target at which workflows wait, in round-robin order. */
export const PERMIT_QUEUES = new Catalog<readonly Queue[]>('permit-queues', TARGETS.countMax);

/** Bounded, because every change rewrites the whole limiter state. */
const PERMIT_HOLDERS_MAX = 1_000;
const RESERVATIONS_MAX = 64;
const QUEUES_MAX = 64;
/** Beyond this, names share their worker's queue, so that other workers still get one. */
const NAMED_QUEUES_MAX = 32;
/**
 * A workflow is woken this long before the rate limit allows its call, as the callback takes time.
 */
const WAKE_AHEAD_MS = 200;
const RESERVATION_MS = 2_000;
const LONGEST_LEASE_MS = 15_000;
const NEVER = Number.POSITIVE_INFINITY;

const encoder = new TextEncoder();

function isLimiting({ limits }: CallRules): boolean {
  return limits.concurrency !== null || limits.callsPerSecond !== null;
}

/**
 * The path prefixes whose limits apply to `path`, or without it all that have limits. The empty
 * prefix is the whole target.
 */
export function limitedPrefixesOf(record: TargetRecord, path?: string): readonly string[] {
  return allRulesOf(record, path).flatMap((rules) => (isLimiting(rules) ? [rules.path ?? ''] : []));
}

/**
 * What the steps use of a target's limits, for a leader whose term began at `termStartMs`. Permits
 * of an earlier term that nobody renews count for one lease period from then (PL1).
 */
export function stepUsageOf(
  state: ReadableState,
  target: string,
  { timeMs, term }: LogTime,
  termStartMs: number,
): StepUsage | undefined {
  const renewByMs = termStartMs + LONGEST_LEASE_MS;
  const limiter = new StepLimiter(state, target, { timeMs, term: timeMs < renewByMs ? term : 0 });
  const usage = limiter.usage();
  if (usage === undefined || !limiter.isOfEarlierTerm) return usage;
  return { ...usage, untilMs: Math.min(usage.untilMs, renewByMs) };
}

/** One target's rate and concurrency limiter for the workflow steps that workers run. */
export class StepLimiter {
  readonly record: TargetRecord;
  /** Whether `save` is needed even if nothing else changes, to extend the permits (PL1). */
  readonly isOfEarlierTerm: boolean;
  readonly #at: LogTime;
  readonly #ownCalls: OwnCalls | undefined;
  readonly #arrivalTimes: Map<string, number>;
  readonly #stored: { readonly limiterState: string; readonly queues: string };
  #permits: readonly Allocation[];
  #reservations: readonly Reservation[];
  #queues: readonly Queue[];

  constructor(
    state: ReadableState,
    target: string,
    at: LogTime & { readonly ownCallsOf?: OwnCallsOf | undefined },
  ) {
    const { timeMs, term } = at;
    const stored = LIMITER_STATES.get(state, target);
    const { permits = [], invitations = [], paces = [] } = stored ?? {};
    const isLive = ({ untilMs }: Allocation): boolean => untilMs > timeMs;
    const extended = (allocation: Allocation): Allocation => ({
      ...allocation,
      untilMs: timeMs + LONGEST_LEASE_MS,
    });
    this.record = targetAsOf(TARGETS.get(state, target) ?? defaultTargetRecord(target), timeMs);
    this.isOfEarlierTerm = stored !== undefined && stored.term < term;
    this.#at = at;
    this.#ownCalls = at.ownCallsOf?.(target);
    this.#permits = this.isOfEarlierTerm ? permits.map(extended) : permits.filter(isLive);
    this.#reservations = invitations.filter(isLive);
    this.#arrivalTimes = new Map(paces.filter(([, atMs]) => atMs > timeMs));
    this.#queues = PERMIT_QUEUES.get(state, target) ?? [];
    this.#stored = {
      limiterState: JSON.stringify(stored ?? ''),
      queues: JSON.stringify(this.#queues),
    };
    const missed = new Set(invitations.flatMap((one) => (isLive(one) ? [] : [one.queue])));
    for (const queue of this.#queues)
      if (missed.has(queue.sharedId ?? queue.id)) queue.probeAtMs ??= timeMs;
    // After a rate limit is raised, the next call must not wait out the old, longer interval.
    for (const [prefix, atMs] of this.#arrivalTimes)
      this.#arrivalTimes.set(prefix, Math.min(atMs, timeMs + BURST_MS + this.#intervalMs(prefix)));
  }

  /** Steps under a concurrency limit that are in flight, and entries of the queues. */
  get counts(): { readonly running: number; readonly waiting: number } {
    return {
      running: this.#permits.reduce((sum, { count }) => sum + count, 0),
      waiting: this.#queues.reduce((sum, queue) => sum + lengthOf(queue), 0),
    };
  }

  /** Undefined if no step uses a limit or waits for one. */
  usage(): StepUsage | undefined {
    const queues = this.#nonEmptyQueues();
    const [permits, reserved] = [countsOf(this.#permits), countsOf(this.#reservations)];
    const arrivalTimes = this.#arrivalTimes;
    if (queues.length + permits.size + reserved.size + arrivalTimes.size === 0) return undefined;
    return {
      permits,
      reserved,
      arrivalTimes,
      queues: queues
        .filter((queue) => this.#needsOnlyCapacity(queue))
        .map((queue) => ({ prefixes: queue.prefixes, length: lengthOf(queue) })),
      untilMs: this.nextChangeMs(),
    };
  }

  /** How many more calls the rate and concurrency limits of these prefixes allow now. */
  capacity(prefixes: readonly string[], requester: Requester): number {
    const lookaheadMs = BURST_MS + (requester === 'leader' ? WAKE_AHEAD_MS : 0);
    let capacity = this.slots(prefixes, requester);
    for (const prefix of prefixes) {
      const intervalMs = this.#intervalMs(prefix);
      if (intervalMs === 0) continue;
      const tokens = Math.floor((lookaheadMs - this.#rateDebtMs(prefix)) / intervalMs) + 1;
      capacity = Math.min(
        capacity,
        tokens - this.#reservedCount(prefix, requester) - this.#ownTokens(prefix),
      );
    }
    return Math.max(0, capacity);
  }

  /** How many more calls the concurrency limits alone allow. */
  slots(prefixes: readonly string[], requester: Requester): number {
    let slots = NEVER;
    for (const prefix of prefixes) {
      const concurrency = this.#limitsOf(prefix)?.concurrency ?? null;
      if (concurrency === null) continue;
      const holders =
        this.#permits.length + (requester === 'reserved' ? 0 : this.#reservations.length);
      if (holders >= PERMIT_HOLDERS_MAX) return 0;
      const used = countAt(this.#permits, prefix) + this.#reservedCount(prefix, requester);
      const own = this.#ownCalls?.get(prefix);
      const ownSlots = (requester === 'reserved' ? own?.inflight : own?.slots) ?? 0;
      slots = Math.min(slots, concurrency - used - ownSlots);
    }
    return Math.max(0, slots);
  }

  /** The time until the rate limits allow a call, after all calls that have a reservation. */
  rateLimitDelayMs(prefixes: readonly string[]): number {
    const waits = prefixes.map(
      (prefix) =>
        this.#rateDebtMs(prefix) +
        (countAt(this.#reservations, prefix) + this.#ownTokens(prefix)) * this.#intervalMs(prefix),
    );
    return Math.max(0, ...waits.map((waitMs) => waitMs - BURST_MS));
  }

  /** Records that `count` calls start now. */
  start(gid: string, prefixes: readonly string[], count: number, untilMs: number): void {
    if (count === 0) return;
    this.hold(gid, prefixes, count, untilMs);
    for (const prefix of prefixes) {
      const rateDebtMs = this.#rateDebtMs(prefix) + count * this.#intervalMs(prefix);
      if (rateDebtMs > 0) this.#arrivalTimes.set(prefix, this.#at.timeMs + rateDebtMs);
    }
  }

  /** Records that `count` calls are in flight. Only concurrency limits need that record. */
  hold(gid: string, all: readonly string[], count: number, untilMs: number): void {
    assertThat(count > 0, 'a count of permits is not positive');
    const prefixes = all.filter((prefix) => (this.#limitsOf(prefix)?.concurrency ?? null) !== null);
    if (prefixes.length === 0) return;
    const same = this.#permits.find(
      (one) => one.gid === gid && String(one.prefixes) === String(prefixes),
    );
    const others = this.#permits.filter((one) => one !== same);
    this.#permits = [...others, { gid, prefixes, count: count + (same?.count ?? 0), untilMs }];
  }

  release(gid: string): void {
    this.#permits = this.#permits.filter((one) => one.gid !== gid);
  }

  /** Reserves capacity for a workflow (PL2) that is expected in `inMs`. */
  reserve(gid: string, { id, sharedId = id, prefixes }: Queue, count: number, inMs = 0): void {
    if (this.#reservations.length >= 2 * RESERVATIONS_MAX) return;
    const untilMs = this.#at.timeMs + inMs + RESERVATION_MS;
    this.#reservations = [
      ...this.#reservations,
      { gid, queue: sharedId, prefixes, count, untilMs },
    ];
  }

  /**
   * Records that this workflow was woken, and moves its queue to the back of the round-robin order.
   * If the worker is only being probed, no capacity is reserved (PL3).
   */
  recordWakeup(gid: string, queue: Queue, count: number): void {
    if (queue.probeAtMs === undefined) this.reserve(gid, queue, count);
    else queue.probeAtMs = this.#at.timeMs + RESERVATION_MS;
    this.#queues = [...this.#queues.filter((other) => other !== queue), queue];
  }

  endReservations(gid: string): void {
    this.#reservations = this.#reservations.filter((one) => one.gid !== gid);
  }

  /** Finds or creates the worker's shared queue for these limits. An empty queue is not stored. */
  queueOf(worker: string, prefixes: readonly string[]): Queue {
    return this.#findOrCreate([this.record.target, worker, prefixes], { prefixes });
  }

  /** Finds or creates the queue of those workflows of a shared queue that have this name. */
  namedQueueOf({ id: sharedId, prefixes }: Queue, name: string): Queue {
    return this.#findOrCreate([sharedId, name], { sharedId, prefixes });
  }

  get hasRoomForName(): boolean {
    return this.#nonEmptyQueues().length < NAMED_QUEUES_MAX;
  }

  /** Whether the queue could be stored with one more entry. */
  mayGrow(state: ReadableState, queue: Queue): boolean {
    if (lengthOf(queue) > 0) return true;
    const targets = PERMIT_QUEUES.names(state);
    const isListed =
      targets.length < PERMIT_QUEUES.countMax || targets.includes(this.record.target);
    return isListed && this.#nonEmptyQueues().length < QUEUES_MAX;
  }

  /** The queue whose first workflow is to be woken now, if any. */
  nextQueue(): Queue | undefined {
    if (this.#reservations.length >= RESERVATIONS_MAX) return undefined;
    return this.#nonEmptyQueues().find((queue) => this.#isReady(queue));
  }

  /** Whether another queue has priority for the capacity under a limit that this one shares. */
  mustYield(queue: Queue): boolean {
    const competes = (other: Queue): boolean =>
      other !== queue && other.prefixes.some((prefix) => queue.prefixes.includes(prefix));
    return this.#nonEmptyQueues().some((other) => competes(other) && this.#isReady(other));
  }

  /** The next moment at which time alone may free capacity. */
  nextChangeMs(): number {
    const { timeMs } = this.#at;
    const times = [
      ...[...this.#permits, ...this.#reservations].map(({ untilMs }) => untilMs),
      ...this.#nonEmptyQueues().map(
        ({ prefixes }) => timeMs + this.rateLimitDelayMs(prefixes) - WAKE_AHEAD_MS,
      ),
      ...this.#nonEmptyQueues().map(({ probeAtMs = NEVER }) => probeAtMs),
      ...allRulesOf(this.record).map(({ pause }) => pause?.untilMs ?? NEVER),
    ];
    return Math.min(...times.filter((atMs) => atMs > timeMs));
  }

  save(state: MutableState): void {
    const { target } = this.record;
    const queues = this.#nonEmptyQueues();
    if (JSON.stringify(queues) !== this.#stored.queues) {
      if (queues.length === 0) PERMIT_QUEUES.delete(state, target);
      else PERMIT_QUEUES.put(state, target, queues);
    }
    const limiterState: LimiterState = {
      term: this.#at.term,
      permits: this.#permits,
      invitations: this.#reservations,
      paces: [...this.#arrivalTimes],
    };
    if (
      JSON.stringify(limiterState) === this.#stored.limiterState ||
      LIMITER_STATES.put(state, target, limiterState)
    )
      return;
    // The catalog is full. It has room for one limiter state per target, so one of them belongs to
    // a target without limits, and can be evicted.
    const evicted = LIMITER_STATES.names(state).find(
      (name) =>
        limitedPrefixesOf(TARGETS.get(state, name) ?? defaultTargetRecord(name)).length === 0,
    );
    if (evicted !== undefined) LIMITER_STATES.delete(state, evicted);
    LIMITER_STATES.put(state, target, limiterState);
  }

  #findOrCreate(key: readonly unknown[], fields: Pick<Queue, 'sharedId' | 'prefixes'>): Queue {
    const id = hashPayload(encoder.encode(JSON.stringify(key)));
    const known = this.#queues.find((queue) => queue.id === id);
    if (known !== undefined) return known;
    const queue = { id, ...fields, first: 0, next: 0 };
    this.#queues = [...this.#queues, queue];
    return queue;
  }

  #nonEmptyQueues(): readonly Queue[] {
    return this.#queues.filter((queue) => lengthOf(queue) > 0);
  }

  #isReady(queue: Queue): boolean {
    return this.#needsOnlyCapacity(queue) && this.capacity(queue.prefixes, 'leader') > 0;
  }

  #needsOnlyCapacity({ prefixes, probeAtMs = 0 }: Queue): boolean {
    const isPaused = prefixes.some((prefix) => pauseOf(this.record, prefix || '/') !== undefined);
    return !isPaused && probeAtMs <= this.#at.timeMs;
  }

  #limitsOf(prefix: string): TargetLimits | undefined {
    return (prefix === '' ? this.record : this.record.paths?.find(({ path }) => path === prefix))
      ?.limits;
  }

  /** The interval between two calls. 0: the prefix has no rate limit. */
  #intervalMs(prefix: string): number {
    return 1_000 / (this.#limitsOf(prefix)?.callsPerSecond ?? NEVER);
  }

  /** How far the theoretical arrival time of the next call lies in the future. */
  #rateDebtMs(prefix: string): number {
    const ownMs =
      this.#intervalMs(prefix) === 0 ? 0 : (this.#ownCalls?.get(prefix)?.arrivalMs ?? 0);
    return Math.max(0, Math.max(this.#arrivalTimes.get(prefix) ?? 0, ownMs) - this.#at.timeMs);
  }

  #ownTokens(prefix: string): number {
    return this.#ownCalls?.get(prefix)?.tokens ?? 0;
  }

  #reservedCount(prefix: string, requester: Requester): number {
    return requester === 'reserved' ? 0 : countAt(this.#reservations, prefix);
  }
}

function countsOf(allocations: readonly Allocation[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { prefixes, count } of allocations)
    for (const prefix of prefixes) counts.set(prefix, (counts.get(prefix) ?? 0) + count);
  return counts;
}

function countAt(allocations: readonly Allocation[], prefix: string): number {
  return allocations.reduce((sum, one) => sum + (one.prefixes.includes(prefix) ? one.count : 0), 0);
}
