// One target's addresses: their refresh and ejection (docs/operations/discovery.md).
// Invariants: only calls cause lookups, one at a time. If the egress policy forbids one of the
// addresses, none is used.

import { isIP } from 'node:net';
import type { Cancel, Clock } from '../../../base/ports.ts';
import type {
  DiscoveryEvent,
  EgressPolicy,
  TargetAddresses,
} from '../../../engine/targets/index.ts';
import { Endpoint, PATIENCE_MS, type Place, type Verdict } from './endpoint.ts';
import {
  directoryOf,
  type Found,
  findPlaces,
  instanceOf,
  type NamePorts,
  protocolOf,
} from './places.ts';

export interface EndpointPorts extends NamePorts {
  readonly clock: Clock;
  readonly egress: EgressPolicy;
  readonly noticed?: (event: DiscoveryEvent) => void;
}

interface EndpointsOwner {
  readonly addressRefreshMs: number;
  readonly countMax: number;
  /** A lookup has ended or timed out. */
  readonly settled: () => void;
  /** The endpoint is gone, so its connections can be closed. */
  readonly dropped: (endpoint: Endpoint) => void;
}

/** Stale-while-revalidate for this long, so that a busy target never waits for a lookup. */
const OVERDUE_MS_MAX = 1_000;
/**
 * DNS may rotate addresses. A missing one gets no calls, but stays connected for this many lookups.
 */
const MISSED_MAX = 2;

export class Endpoints {
  /** The endpoints that may be called. */
  list: readonly Endpoint[] = [];
  /** Names and ports come from a directory, and not from the URL. */
  readonly isFromDirectory: boolean;
  /** The URL has an IP address, so there are no lookups. */
  readonly #isFixed: boolean = false;
  readonly #target: string;
  readonly #ports: EndpointPorts;
  readonly #owner: EndpointsOwner;
  readonly #refreshMs: number;
  readonly #known = new Map<string, Endpoint>();
  #dueAtMs = -Infinity;
  #isAsking = false;
  #error: Error | undefined;
  #cancelPatience: Cancel | undefined;

  constructor(target: string, ports: EndpointPorts, owner: EndpointsOwner) {
    this.#target = target;
    this.#ports = ports;
    this.#owner = owner;
    const directory = directoryOf(ports, target);
    this.isFromDirectory = directory !== undefined;
    this.#refreshMs = directory?.refreshMs ?? owner.addressRefreshMs;
    const instance = directory === undefined ? instanceOf(target) : undefined;
    if (instance === undefined || isIP(instance.host) === 0) return;
    this.#isFixed = true;
    this.list = [this.#endpointAt({ ...instance, address: instance.host })];
  }

  /** Calls must wait for `settled`. */
  get isAwaited(): boolean {
    return this.#isAsking && (this.list.length === 0 || this.#cancelPatience !== undefined);
  }

  /** Why the list is empty. */
  get error(): Error {
    const why = this.isFromDirectory
      ? ": no instance is listed, their hosts are unknown, or the registry's ACLs hide them from this node's token"
      : '';
    return this.#error ?? new Error(`ENOTFOUND ${this.#target} has no address${why}`);
  }

  /** To be called before each call. */
  refreshIfDue(): void {
    if (this.#isFixed || this.#isAsking) return;
    const { clock } = this.#ports;
    const overdueMs = clock.monotonicMs() - this.#dueAtMs;
    if (overdueMs < 0 && this.list.length > 0) return;
    this.#isAsking = true;
    if (overdueMs > OVERDUE_MS_MAX && this.list.length > 0) {
      this.#cancelPatience = clock.after(PATIENCE_MS, () => this.#settle());
    }
    const known = this.list.map(({ place }) => place);
    void findPlaces(this.#ports, this.#target, known).then((found) => this.#take(found));
  }

  /** The service may have moved, so the next call starts a lookup. */
  doubt(): void {
    this.#dueAtMs = -Infinity;
  }

  /** Check right before dialling, because the policy may have changed since the lookup. */
  refusal({ url, place }: Endpoint): string | undefined {
    const refusal = this.#ports.egress.refusalToDial(url, place.address);
    if (refusal !== undefined) this.doubt();
    return refusal;
  }

  report(endpoint: Endpoint, verdict: Verdict): void {
    if (verdict === 'worked') {
      endpoint.worked();
    } else if (verdict === 'unreachable') {
      this.#leaveOut(endpoint, verdict);
      if (this.list.every(({ health }) => health === 'unreachable')) this.doubt();
    } else if (endpoint.failed() || endpoint.health === 'unreachable') {
      // If most fail, the cause is probably elsewhere, and the rest could not carry the load.
      const failing = this.list.filter((one) => one !== endpoint && one.health === 'failing');
      if (failing.length < this.list.length / 2) this.#leaveOut(endpoint, 'failing');
      else endpoint.worked();
    }
  }

  status(): TargetAddresses {
    const addresses = this.list
      .map((one) => one.status())
      .sort((a, b) => a.priority - b.priority || a.address.localeCompare(b.address));
    return { addresses, lookupError: this.#error?.message ?? null };
  }

  stopWaiting(): void {
    this.#cancelPatience?.();
    this.#cancelPatience = undefined;
  }

  #leaveOut(endpoint: Endpoint, health: 'failing' | 'unreachable'): void {
    if (endpoint.health === 'healthy' && this.list.length > 1) this.#ports.noticed?.(health);
    endpoint.leaveOut(health, this.#ports.clock.monotonicMs());
  }

  #take({ places, error }: Found): void {
    this.#isAsking = false;
    this.#dueAtMs = this.#ports.clock.monotonicMs() + this.#refreshMs;
    this.#error = error;
    this.#adopt(places);
    for (const endpoint of this.list) {
      const refusal = this.refusal(endpoint);
      if (refusal === undefined) continue;
      this.#error = new Error(refusal);
      this.list = [];
      break;
    }
    if (this.list.length === 0) this.#error = this.error;
    else if (error !== undefined) this.#ports.noticed?.('stale');
    this.#settle();
  }

  #adopt(places: readonly Place[]): void {
    const wanted = [...new Map(places.toReversed().map((one) => [keyOf(one), one]))].reverse();
    const { countMax } = this.#owner;
    if (wanted.length > countMax) {
      // Healthy ones stay, and failing ones are replaced.
      const isBad = (key: string) => (this.#known.get(key)?.health ?? 'healthy') !== 'healthy';
      const isNew = (key: string) => this.#known.get(key)?.missedCount !== 0;
      wanted.sort(
        ([a, one], [b, other]) =>
          Number(isBad(a)) - Number(isBad(b)) ||
          one.priority - other.priority ||
          Number(isNew(a)) - Number(isNew(b)),
      );
    }
    for (const endpoint of this.#known.values()) endpoint.missedCount += 1;
    const before = totalWeightOf(this.list);
    this.list = wanted.slice(0, countMax).map(([key, place]) => {
      const endpoint = this.#known.get(key) ?? this.#endpointAt(place);
      this.#known.set(key, endpoint);
      endpoint.place = place;
      endpoint.missedCount = 0;
      return endpoint;
    });
    // Credit earned under large weights would take very long to spend under small ones.
    const isReweighted = totalWeightOf(this.list) !== before;
    for (const [key, endpoint] of this.#known) {
      if (isReweighted) endpoint.credit = 0;
      if (endpoint.missedCount <= MISSED_MAX) continue;
      this.#known.delete(key);
      this.#owner.dropped(endpoint);
    }
  }

  #endpointAt(place: Place): Endpoint {
    return new Endpoint(place, protocolOf(this.#target), this.#owner.addressRefreshMs);
  }

  #settle(): void {
    this.stopWaiting();
    this.#owner.settled();
  }
}

function keyOf({ name, address, port }: Place): string {
  return `${name} ${address} ${port}`;
}

function totalWeightOf(endpoints: readonly Endpoint[]): number {
  return endpoints.reduce((sum, { place }) => sum + place.weight, 0);
}
