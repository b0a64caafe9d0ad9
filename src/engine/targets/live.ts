// The leader's live statistics of a target service, including how long its calls wait and for what:
// a pause, the circuit breaker, or a rate or concurrency limit. Pure.
//
// A route is one path or gRPC method of the target, with its own queue (route-queue.ts).

import type { HealthStats } from './health.ts';
import type { Route, TargetQueue } from './queue.ts';
import type { WaitLimit } from './route-queue.ts';

const ROUTES_SHOWN_MAX = 50;

export interface CallWait {
  readonly limit: WaitLimit;
  readonly count: number;
  readonly longestMs: number;
}

export interface LiveRoute {
  readonly route: string;
  /** This is the route's separate queue for retries after an overload. */
  readonly isOfRetries: boolean;
  readonly inflight: number;
  /** The adaptive concurrency limit. Null if none is in force. */
  readonly adaptiveLimit: number | null;
  readonly waits: readonly CallWait[];
}

/** The leader's in-memory statistics of a target service. They are not replicated. */
export interface LiveTarget extends HealthStats {
  readonly circuit: 'closed' | 'open' | 'halfOpen';
  readonly inflight: number;
  readonly waiting: number;
  /** A backlog from a pause or an outage is being drained at a limited rate. */
  readonly isReleasing: boolean;
  /** The waits, the longest first. */
  readonly waits?: readonly CallWait[];
  /** The routes, the busiest first. They are included only if one target was requested. */
  readonly routes?: readonly LiveRoute[];
}

/** The wait of one transaction at a target. */
export interface TransactionWait {
  readonly target: string;
  readonly limit: WaitLimit;
  readonly waitedMs: number;
  readonly adaptiveLimit: number | null;
}

export function liveTargetOf(queue: TargetQueue, nowMs: number): LiveTarget {
  const isReleasing = ({ backlog, gates, isProbing }: Route): boolean =>
    !isProbing && backlog.size > 0 && gates.every(({ pausedUntilMs }) => pausedUntilMs <= nowMs);
  return {
    circuit: queue.circuit.state,
    inflight: queue.inflight,
    waiting: queue.waitingCount,
    isReleasing: !queue.isDown && queue.routes.all.some(isReleasing),
    waits: waitsAt(queue, nowMs),
    ...queue.health.stats(nowMs),
  };
}

export function waitsAt(queue: TargetQueue, nowMs: number): readonly CallWait[] {
  return merged(queue.routes.all.flatMap((route) => waitsOf(route, nowMs)));
}

export function liveRoutesOf(queue: TargetQueue, nowMs: number): readonly LiveRoute[] {
  const loadOf = ({ inflight, held, deferred }: Route): number =>
    inflight + held.size + deferred.size;
  return queue.routes.all
    .filter((route) => !route.isOfRetries || !route.isIdle)
    .sort((one, other) => loadOf(other) - loadOf(one) || (one.route < other.route ? -1 : 1))
    .slice(0, ROUTES_SHOWN_MAX)
    .map((route) => {
      route.liftUnusedLimits(nowMs);
      return {
        route: route.route,
        isOfRetries: route.isOfRetries,
        inflight: route.inflight,
        adaptiveLimit: adaptiveLimitOf(route),
        waits: merged(waitsOf(route, nowMs)),
      };
    });
}

/** Returns undefined if the transaction does not wait at this route. */
export function transactionWaitAt(
  route: Route,
  gid: string,
  nowMs: number,
): TransactionWait | undefined {
  const sinceMs = route.held.get(gid) ?? route.deferred.get(gid) ?? route.unsent.get(gid);
  if (sinceMs === undefined) return undefined;
  let limit: WaitLimit = route.deferred.has(gid) ? 'node' : 'connections';
  if (route.held.has(gid)) limit = route.target.limitOf(route, isPaced(route, gid), nowMs);
  return {
    target: route.target.record.target,
    limit,
    waitedMs: elapsedMs(sinceMs, nowMs),
    adaptiveLimit: adaptiveLimitOf(route),
  };
}

/** Whether the transaction is subject to the rate at which a backlog is drained. */
function isPaced({ backlog, reservations }: Route, gid: string): boolean {
  return backlog.has(gid) || reservations.get(gid) === true;
}

function adaptiveLimitOf(route: Route): number | null {
  const limit = route.target.adaptiveLimitOf(route);
  return Number.isFinite(limit) ? limit : null;
}

/** All transactions in the route's queue (`held`) count under the limit that blocks the oldest. */
function waitsOf(route: Route, nowMs: number): CallWait[] {
  const waitOf = (since: ReadonlyMap<string, number>, limit?: WaitLimit): CallWait[] => {
    const [oldest] = since;
    if (oldest === undefined) return [];
    const [gid, sinceMs] = oldest;
    return [
      {
        limit: limit ?? route.target.limitOf(route, isPaced(route, gid), nowMs),
        count: since.size,
        longestMs: elapsedMs(sinceMs, nowMs),
      },
    ];
  };
  return [
    ...waitOf(route.held),
    ...waitOf(route.deferred, 'node'),
    ...waitOf(route.unsent, 'connections'),
  ];
}

function merged(waits: readonly CallWait[]): readonly CallWait[] {
  const byLimit = new Map<WaitLimit, CallWait>();
  for (const { limit, count, longestMs } of waits) {
    const before = byLimit.get(limit) ?? { count: 0, longestMs: 0 };
    byLimit.set(limit, {
      limit,
      count: before.count + count,
      longestMs: Math.max(before.longestMs, longestMs),
    });
  }
  return [...byLimit.values()].sort((one, other) => other.longestMs - one.longestMs);
}

function elapsedMs(sinceMs: number, nowMs: number): number {
  return Math.max(0, Math.round(nowMs - sinceMs));
}
