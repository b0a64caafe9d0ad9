// Load balancing: one address of a target service with its health, and the choice of the address
// for the next call. Pure: the time is passed in.
//
// An unhealthy address is ejected for a while, and then probed with one call.
//
// Invariant: an ejected address is only ranked behind all others, so ejection never leaves a target
// without addresses.

import { addressText } from '../../../base/addresses.ts';
import { backoffMs } from '../../../base/backoff.ts';
import type { AddressStatus } from '../../../engine/targets/index.ts';

/** What a call showed about an address. `failed`: reached, but no response or a server error. */
export type HealthObservation = 'worked' | 'failed' | 'unreachable';

/** Another address is tried when a connection or lookup has stalled this long. */
export const FALLBACK_DELAY_MS = 500;

const FAILURES_MAX = 5;
const EJECTION_GROWTH_MAX = 8;
/** Exceeds any rank that comes from a priority. */
const EJECTED_RANK = 2 ** 40;

export interface ResolvedAddress {
  /** The host as service discovery or the URL names it. */
  readonly host: string;
  readonly address: string;
  readonly port: number;
  /** The name for the Host header, certificate verification and the egress policy. */
  readonly name: string;
  readonly weight: number;
  readonly priority: number;
}

/** One address of a target service, with its health and load-balancing state. */
export class Endpoint {
  /** A refresh may change the weight and the priority. */
  resolved: ResolvedAddress;
  /** The origin: scheme, name and port. */
  readonly url: URL;
  health: AddressStatus['health'] = 'healthy';
  /** How many consecutive lookups have not returned this address. */
  missedCount = 0;
  /** The current weight of smooth weighted round-robin. It grows while others are chosen. */
  currentWeight = 0;
  triedAtMs = -Infinity;
  #failureCount = 0;
  #probeCount = 0;
  #probeAtMs = 0;
  readonly #pauseMs: number;

  /** `pauseMs` is the duration of the first ejection. Later ones back off exponentially. */
  constructor(resolved: ResolvedAddress, protocol: string, pauseMs: number) {
    this.resolved = resolved;
    this.url = new URL(`${protocol}//${addressText({ host: resolved.name, port: resolved.port })}`);
    this.#pauseMs = pauseMs;
  }

  isEjected(nowMs: number): boolean {
    return this.health !== 'healthy' && nowMs < this.#probeAtMs;
  }

  /** The endpoint with the lowest rank is preferred. */
  rank(nowMs: number): number {
    const listed = 2 * this.resolved.priority + (this.resolved.weight > 0 ? 0 : 1);
    if (!this.isEjected(nowMs)) return listed;
    return listed + EJECTED_RANK * (this.health === 'failing' ? 1 : 2);
  }

  /** Records an attempt. A probe extends the ejection at once, so that only one probe is sent. */
  tried(nowMs: number): void {
    this.triedAtMs = nowMs;
    if (this.health === 'healthy' || this.isEjected(nowMs)) return;
    this.#probeCount += 1;
    const maxMs = EJECTION_GROWTH_MAX * this.#pauseMs;
    this.#probeAtMs = nowMs + backoffMs(this.#probeCount, this.#pauseMs, maxMs);
  }

  worked(): void {
    this.health = 'healthy';
    this.#failureCount = 0;
    this.#probeCount = 0;
  }

  /** Counts a failure. True: the limit of consecutive failures is reached. */
  failed(): boolean {
    this.#failureCount += 1;
    return this.#failureCount >= FAILURES_MAX;
  }

  eject(health: 'failing' | 'unreachable', nowMs: number): void {
    if (this.health === 'healthy') this.#probeAtMs = nowMs + this.#pauseMs;
    this.health = health;
  }

  status(): AddressStatus {
    const { address, port, weight, priority } = this.resolved;
    return { address: addressText({ host: address, port }), health: this.health, weight, priority };
  }
}

/** Smooth weighted round-robin within the best rank. Undefined: no candidate `isFree`. */
export function choose(
  candidates: readonly Endpoint[],
  nowMs: number,
  isFree: (endpoint: Endpoint) => boolean = () => true,
): Endpoint | undefined {
  let bestRank = Infinity;
  for (const one of candidates) bestRank = Math.min(bestRank, one.rank(nowMs));
  let chosen: Endpoint | undefined;
  let total = 0;
  for (const one of candidates) {
    if (one.rank(nowMs) !== bestRank || !isFree(one)) continue;
    const weight = one.resolved.weight > 0 ? one.resolved.weight : 1;
    one.currentWeight += weight;
    total += weight;
    if (chosen === undefined || one.currentWeight > chosen.currentWeight) chosen = one;
  }
  if (chosen === undefined) return undefined;
  chosen.currentWeight -= total;
  chosen.tried(nowMs);
  return chosen;
}
