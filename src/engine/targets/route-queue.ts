// The transactions that wait for one route of a target, by their gids alone. Retries after an
// overload have a queue and a further adaptive limit of their own, so that calls which always time
// out hold back each other, and not the new ones. All other calls count as first attempts.
//
// The *backlog* has built up while the route was paused or down, and leaves at the rate of release.
// The *line* waits only for the limits. A new call need not wait for the backlog, so a busy service
// that has come back is not held to the rate of release.
//
// A transaction whose turn has come is *invited*. It must be read from the state first, and its
// slot is reserved meanwhile. The limits are applied only when its call starts, so a slow read
// cannot lead to a burst.

import { GidQueue } from '../../base/unique-queue.ts';
import { AdaptiveLimit, type CallResult, LIMIT_MIN, type Permit } from './adaptive-limit.ts';
import type { Gate } from './gate.ts';

/** What a call can wait for (docs/operations/targets.md). */
export type WaitLimit =
  | 'pause'
  | 'circuit'
  | 'concurrency'
  | 'rate'
  | 'release'
  | 'adaptive'
  | 'connections'
  | 'node';

/**
 * While first attempts succeed, the fault is with the transactions and not the route, so the limit
 * of retries is raised. The step is below one, because each failed retry lowers the route's limit
 * by one.
 */
const RETRY_RAISE = 0.5;
const RETRY_RAISE_MAX = 128;

export interface Permits {
  readonly routePermit: Permit;
  readonly retryPermit: Permit | undefined;
}

export class RouteQueue<Target> {
  readonly target: Target;
  readonly route: string;
  /** The queue of first attempts, which may be this one. */
  readonly first: RouteQueue<Target>;
  /** The queue of retries. Only the queue of first attempts has one, after the first retry. */
  retries: RouteQueue<Target> | undefined;
  /** The adaptive limit of the whole route or, in the queue of retries, of the retries. */
  readonly adaptive = new AdaptiveLimit();
  /** The target's gate, and then those of the path prefixes, the shortest first. */
  gates: readonly Gate[];
  inflight = 0;
  readonly backlog = new GidQueue();
  readonly line = new GidQueue();
  /** The invited transactions. True means that the release rate applies. */
  readonly invited = new Map<string, boolean>();
  /** Since when each queued or invited transaction has waited, the oldest first. */
  readonly held = new Map<string, number>();
  /** Since when each transaction has waited for capacity in the scheduler. */
  readonly deferred = new Map<string, number>();
  /** Since when each call has waited in its transport for a connection. */
  readonly unsent = new Map<string, number>();

  constructor(target: Target, route: string, gates: readonly Gate[], first?: RouteQueue<Target>) {
    this.target = target;
    this.route = route;
    this.first = first ?? this;
    this.gates = gates;
  }

  get isOfRetries(): boolean {
    return this.first !== this;
  }

  /** How many more calls the adaptive limits allow. */
  adaptiveHeadroom(countsInvited: boolean): number {
    const { first } = this;
    const own = this.#load(countsInvited);
    const sibling = this.isOfRetries ? first : this.retries;
    const other = sibling === undefined ? 0 : sibling.#load(countsInvited);
    const shared = first.adaptive.limit - own - other;
    return this.isOfRetries
      ? Math.min(this.adaptive.limit - own, shared)
      : Math.max(LIMIT_MIN - own, shared);
  }

  liftUnusedLimits(nowMs: number): void {
    if (this.held.size === 0) this.adaptive.liftIfUnused(nowMs);
    if (this.isOfRetries) this.first.liftUnusedLimits(nowMs);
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

  began(): Permits {
    this.#addInflight(1);
    return {
      routePermit: this.first.adaptive.began(this.#routeInflight),
      retryPermit: this.isOfRetries ? this.adaptive.began(this.inflight) : undefined,
    };
  }

  /** Without `end`, the call says nothing about the route. */
  ended(
    { routePermit, retryPermit }: Permits,
    end: Pick<CallResult, 'errorKind' | 'durationMs'> | undefined,
    nowMs: number,
  ): void {
    this.#addInflight(-1);
    if (end === undefined) return;
    const { errorKind, durationMs } = end;
    const { first } = this;
    const inflight = this.#routeInflight;
    const demand = inflight + 1 + first.held.size + (first.retries?.held.size ?? 0);
    const isSuspect = this.isOfRetries;
    first.adaptive.ended(
      routePermit,
      { errorKind, durationMs, demand, isSuspect },
      inflight,
      nowMs,
    );
    if (errorKind === undefined) this.retries?.adaptive.raise(RETRY_RAISE, RETRY_RAISE_MAX);
    if (retryPermit === undefined) return;
    const own = { ...end, demand: this.inflight + 1 + this.held.size, isSuspect: false };
    this.adaptive.ended(retryPermit, own, this.inflight, nowMs);
  }

  invite(queue: GidQueue): string {
    const gid = queue.take() ?? '';
    if (!this.invited.has(gid)) for (const gate of this.gates) gate.invitedCount += 1;
    this.invited.set(gid, queue === this.backlog);
    return gid;
  }

  endInvitation(gid: string): void {
    if (this.invited.delete(gid)) for (const gate of this.gates) gate.invitedCount -= 1;
  }

  /** The line must not leave all at once after a pause or an outage, or when its limits are gone. */
  moveLineToBacklog(): void {
    for (let gid = this.line.take(); gid !== undefined; gid = this.line.take())
      this.backlog.add(gid);
  }

  get #routeInflight(): number {
    return this.first.inflight + (this.first.retries?.inflight ?? 0);
  }

  #load(countsInvited: boolean): number {
    return this.inflight + (countsInvited ? this.invited.size : 0);
  }

  #addInflight(count: number): void {
    this.inflight += count;
    for (const gate of this.gates) gate.inflight += count;
  }
}
