// The queues of one target service, by route: a URL path with `*` in place of its ids. Each route
// passes the gates (an operator's pause and limits, gate.ts) of the target and of its path
// prefixes. The number of routes is bounded, whatever paths clients choose.

import type { TargetRecord } from '../execution/index.ts';
import { hasPrefix, RouteNames } from '../transaction/index.ts';
import { Gate } from './gate.ts';
import { RouteQueue } from './route-queue.ts';

const PATHS_CACHED_MAX = 32;
/** At the limit on routes, idle ones are dropped this often, to make room for new ones. */
const RENEW_MS = 600_000;

export class RouteTable<Target> {
  readonly gate: Gate;
  readonly #target: Target;
  readonly #namesMax: () => number;
  /** Each route's queue of first attempts, which links to its queue of retries. */
  readonly #byName = new Map<string, RouteQueue<Target>>();
  readonly #nameOfPath = new Map<string, string>();
  /** The gates of the path prefixes, the shortest first. */
  #pathGates: ReadonlyMap<string, Gate> = new Map();
  #names: RouteNames;
  #renewAtMs: number | undefined;

  constructor(target: Target, record: TargetRecord, namesMax: () => number) {
    this.#target = target;
    this.#namesMax = namesMax;
    this.#names = new RouteNames(namesMax);
    this.gate = new Gate(record);
    this.setRecord(record, 0);
  }

  get all(): RouteQueue<Target>[] {
    return [...this.#byName.values()].flatMap((firstAttemptQueue) => [
      firstAttemptQueue,
      ...(firstAttemptQueue.retries ? [firstAttemptQueue.retries] : []),
    ]);
  }

  /** The gates of the target and of its path prefixes, the shortest first. */
  get gates(): readonly Gate[] {
    return [this.gate, ...this.#pathGates.values()];
  }

  get nameCount(): number {
    return Math.max(this.#names.count, this.#byName.size);
  }

  find(path: string, isRetry: boolean, nowMs: number): RouteQueue<Target> {
    const name = this.#nameOfPath.get(path) ?? this.#name(path, nowMs);
    let firstAttemptQueue = this.#byName.get(name);
    if (firstAttemptQueue === undefined) {
      firstAttemptQueue = new RouteQueue(this.#target, name, this.#gatesOf(name));
      this.#byName.set(name, firstAttemptQueue);
    }
    if (!isRetry) return firstAttemptQueue;
    firstAttemptQueue.retries ??= new RouteQueue(
      this.#target,
      name,
      firstAttemptQueue.gates,
      firstAttemptQueue,
    );
    return firstAttemptQueue.retries;
  }

  /**
   * Applies the target's new pauses and limits. If a route is now paused or no longer limited, its
   * waiting calls move to the backlog, which drains gradually (route-queue.ts).
   */
  setRecord(record: TargetRecord, nowMs: number): void {
    const routes = this.all;
    const limited = routes.filter((route) => route.isLimited);
    const paths = (record.paths ?? []).toSorted((a, b) => a.path.length - b.path.length);
    this.gate.rules = record;
    this.#pathGates = new Map(
      paths.map((rules) => {
        const gate = this.#pathGates.get(rules.path) ?? new Gate(rules, rules.path);
        return [rules.path, Object.assign(gate, { rules, inflight: 0, reservedCount: 0 })];
      }),
    );
    this.#nameOfPath.clear();
    for (const route of routes) {
      route.gates = this.#gatesOf(route.route);
      for (const gate of route.gates.slice(1)) {
        gate.inflight += route.inflight;
        // Slots that are reserved for woken transactions whose calls have not started yet.
        gate.reservedCount += route.reservations.size;
      }
      if (route.gates.some(({ pausedUntilMs }) => pausedUntilMs > nowMs))
        route.moveLimitQueueToBacklog();
    }
    for (const route of limited) if (!route.isLimited) route.moveLimitQueueToBacklog();
  }

  #gatesOf(route: string): readonly Gate[] {
    const matching = [...this.#pathGates].filter(([prefix]) => hasPrefix(route, prefix));
    return [this.gate, ...matching.map(([, gate]) => gate)];
  }

  #name(path: string, nowMs: number): string {
    if (this.#names.isFull) {
      this.#renewAtMs ??= nowMs + RENEW_MS;
      if (nowMs >= this.#renewAtMs) this.#renew();
    }
    const name = this.#names.routeOf(path, [...this.#pathGates.keys()]);
    if (this.#nameOfPath.size >= PATHS_CACHED_MAX) this.#nameOfPath.clear();
    this.#nameOfPath.set(path, name);
    return name;
  }

  /** Drops idle routes, and frees their names unless the busy ones alone reach the limit. */
  #renew(): void {
    this.#renewAtMs = undefined;
    for (const [name, { isIdle, retries }] of this.#byName)
      if (isIdle && retries?.isIdle !== false) this.#byName.delete(name);
    if (this.#byName.size >= this.#namesMax()) return;
    this.#names = new RouteNames(this.#namesMax);
    this.#nameOfPath.clear();
    // Routes that are in use keep their names, and so their adaptive concurrency limits.
    for (const name of this.#byName.keys()) this.#names.routeOf(name);
  }
}
