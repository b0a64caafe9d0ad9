// The replicated account of one target's limits for the steps that programs run: who holds its
// permits, when its rates allow the next call, and who waits.
//
// Invariants
//   PL1. A permit counts until its run gives it back, or the run's lease expires. Nobody can renew a
//        lease without a leader, so in a new term every permit gets one more lease.
//   PL2. An invitation keeps room for a workflow that is being called back. It holds off others,
//        but allows no call: only a permit does. So a late workflow cannot cause a burst.
//   PL3. Each program has queues of its own. Once it has missed an invitation, no room is kept for it
//        and it is only probed, until it answers. So one that is down does not block the others.

import { Catalog, type MutableState, type ReadableState } from '../../state/index.ts';
import { hashPayload } from '../../transaction/index.ts';
import type { Moment } from '../durable/draft.ts';
import {
  allRulesOf,
  type CallRules,
  pauseOf,
  plainTarget,
  TARGETS,
  type TargetLimits,
  type TargetRecord,
  targetAsOf,
} from '../target-records.ts';
import { lengthOf, type Queue } from './queue.ts';

/** Permits or invitations of one workflow, under the limits of these prefixes. */
interface Claim {
  readonly gid: string;
  readonly prefixes: readonly string[];
  readonly count: number;
  readonly untilMs: number;
}

interface Invitation extends Claim {
  readonly queue: string;
}

interface Account {
  readonly term: number;
  readonly permits: readonly Claim[];
  readonly invitations: readonly Invitation[];
  /** By prefix: when the next call would start if all kept their distance (as in GCRA). */
  readonly paces: readonly (readonly [prefix: string, atMs: number])[];
}

/** Who asks for room. One that is `invited` need not leave any for other invitations. */
type Asker = 'invited' | 'newcomer' | 'inviter';

export const PERMIT_ACCOUNTS = new Catalog<Account>('permits', TARGETS.countMax);
/** Only for targets at which somebody waits. In the order of their turns. */
export const PERMIT_QUEUES = new Catalog<readonly Queue[]>('permit-queues', TARGETS.countMax);

/** Every change rewrites the account. */
const PERMIT_HOLDERS_MAX = 1_000;
const INVITATIONS_MAX = 64;
const QUEUES_MAX = 64;
/** As for the leader's own calls (targets/gate.ts). */
const BURST_MS = 50;
/** An invitation comes this much ahead of its rate, because the callback takes time. */
const LEAD_MS = 200;
const INVITATION_MS = 2_000;
const LONGEST_LEASE_MS = 15_000;
const NEVER = Number.POSITIVE_INFINITY;

const encoder = new TextEncoder();

function isLimiting({ limits }: CallRules): boolean {
  return limits.concurrency !== null || limits.callsPerSecond !== null;
}

/** The prefixes whose limits apply to this path, or to any. The empty one is the whole target. */
export function limitedPrefixesOf(record: TargetRecord, path?: string): readonly string[] {
  return allRulesOf(record, path).flatMap((rules) => (isLimiting(rules) ? [rules.path ?? ''] : []));
}

export class PermitLedger {
  readonly record: TargetRecord;
  /** Whether it has to be saved for PL1, although nothing else changes. */
  readonly isOfEarlierTerm: boolean;
  readonly #at: Moment;
  readonly #paces: Map<string, number>;
  readonly #stored: { readonly account: string; readonly queues: string };
  #permits: readonly Claim[];
  #invitations: readonly Invitation[];
  #queues: readonly Queue[];

  constructor(state: ReadableState, target: string, at: Moment) {
    const { timeMs, term } = at;
    const stored = PERMIT_ACCOUNTS.get(state, target);
    const { permits = [], invitations = [], paces = [] } = stored ?? {};
    const isLive = ({ untilMs }: Claim): boolean => untilMs > timeMs;
    const extended = (claim: Claim): Claim => ({ ...claim, untilMs: timeMs + LONGEST_LEASE_MS });
    this.record = targetAsOf(TARGETS.get(state, target) ?? plainTarget(target), timeMs);
    this.isOfEarlierTerm = stored !== undefined && stored.term < term;
    this.#at = at;
    this.#permits = this.isOfEarlierTerm ? permits.map(extended) : permits.filter(isLive);
    this.#invitations = invitations.filter(isLive);
    this.#paces = new Map(paces.filter(([, atMs]) => atMs > timeMs));
    this.#queues = PERMIT_QUEUES.get(state, target) ?? [];
    this.#stored = { account: JSON.stringify(stored ?? ''), queues: JSON.stringify(this.#queues) };
    const missed = new Set(invitations.flatMap((one) => (isLive(one) ? [] : [one.queue])));
    for (const queue of this.#queues) if (missed.has(queue.id)) queue.probeAtMs ??= timeMs;
    // A rate that was raised must not wait out the distance of the old one.
    for (const [prefix, atMs] of this.#paces)
      this.#paces.set(prefix, Math.min(atMs, timeMs + BURST_MS + this.#distanceMs(prefix)));
  }

  /** Steps under a concurrency limit that are in flight, and entries of the queues. */
  get counts(): { readonly running: number; readonly waiting: number } {
    return {
      running: this.#permits.reduce((sum, { count }) => sum + count, 0),
      waiting: this.#queues.reduce((sum, queue) => sum + lengthOf(queue), 0),
    };
  }

  /** How many more calls these limits allow now. */
  room(prefixes: readonly string[], asker: Asker): number {
    const aheadMs = BURST_MS + (asker === 'inviter' ? LEAD_MS : 0);
    let room = this.slots(prefixes, asker);
    for (const prefix of prefixes) {
      const distanceMs = this.#distanceMs(prefix);
      if (distanceMs === 0) continue;
      const tokens = Math.floor((aheadMs - this.#behindMs(prefix)) / distanceMs) + 1;
      room = Math.min(room, tokens - this.#invited(prefix, asker));
    }
    return Math.max(0, room);
  }

  /** Likewise, by their concurrency alone. */
  slots(prefixes: readonly string[], asker: Asker): number {
    let slots = NEVER;
    for (const prefix of prefixes) {
      const concurrency = this.#limitsOf(prefix)?.concurrency ?? null;
      if (concurrency === null) continue;
      const holders = this.#permits.length + (asker === 'invited' ? 0 : this.#invitations.length);
      if (holders >= PERMIT_HOLDERS_MAX) return 0;
      const taken = countAt(this.#permits, prefix) + this.#invited(prefix, asker);
      slots = Math.min(slots, concurrency - taken);
    }
    return Math.max(0, slots);
  }

  /** How long it is until the rates allow a call behind all who are invited. */
  paceMs(prefixes: readonly string[]): number {
    const waits = prefixes.map(
      (prefix) =>
        this.#behindMs(prefix) + countAt(this.#invitations, prefix) * this.#distanceMs(prefix),
    );
    return Math.max(0, ...waits.map((waitMs) => waitMs - BURST_MS));
  }

  /** So many calls start now. */
  start(gid: string, prefixes: readonly string[], count: number, untilMs: number): void {
    if (count === 0) return;
    this.hold(gid, prefixes, count, untilMs);
    for (const prefix of prefixes) {
      const behindMs = this.#behindMs(prefix) + count * this.#distanceMs(prefix);
      if (behindMs > 0) this.#paces.set(prefix, this.#at.timeMs + behindMs);
    }
  }

  /** So many calls are in flight. A rate alone needs no record of them. */
  hold(gid: string, all: readonly string[], count: number, untilMs: number): void {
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

  /** PL2. `inMs`: when the workflow is expected. */
  invite(gid: string, { id, prefixes }: Queue, count: number, inMs = 0): void {
    if (this.#invitations.length >= 2 * INVITATIONS_MAX) return;
    const untilMs = this.#at.timeMs + inMs + INVITATION_MS;
    this.#invitations = [...this.#invitations, { gid, queue: id, prefixes, count, untilMs }];
  }

  /** The queue has had a turn, in which this workflow was called back (PL3). */
  calledBack(gid: string, queue: Queue, count: number): void {
    if (queue.probeAtMs === undefined) this.invite(gid, queue, count);
    else queue.probeAtMs = this.#at.timeMs + INVITATION_MS;
    this.#queues = [...this.#queues.filter((other) => other !== queue), queue];
  }

  endInvitations(gid: string): void {
    this.#invitations = this.#invitations.filter((one) => one.gid !== gid);
  }

  /** An empty one is not stored. */
  queueOf(program: string, prefixes: readonly string[]): Queue {
    const id = hashPayload(encoder.encode(JSON.stringify([this.record.target, program, prefixes])));
    const known = this.#queues.find((queue) => queue.id === id);
    if (known !== undefined) return known;
    const queue = { id, prefixes, first: 0, next: 0 };
    this.#queues = [...this.#queues, queue];
    return queue;
  }

  /** Whether the queue could be stored with one more entry. */
  mayGrow(state: ReadableState, queue: Queue): boolean {
    if (lengthOf(queue) > 0) return true;
    const targets = PERMIT_QUEUES.names(state);
    const isListed =
      targets.length < PERMIT_QUEUES.countMax || targets.includes(this.record.target);
    return isListed && this.#waitedFor().length < QUEUES_MAX;
  }

  /** The queue whose first workflow is to be invited now, if any. */
  nextQueue(): Queue | undefined {
    if (this.#invitations.length >= INVITATIONS_MAX) return undefined;
    return this.#waitedFor().find((queue) => this.#isReady(queue));
  }

  /** Whether another queue is owed the room under a limit that this one shares. */
  mustYield(queue: Queue): boolean {
    const competes = (other: Queue): boolean =>
      other !== queue && other.prefixes.some((prefix) => queue.prefixes.includes(prefix));
    return this.#waitedFor().some((other) => competes(other) && this.#isReady(other));
  }

  /** The next moment at which time alone may make room. */
  nextChangeMs(): number {
    const { timeMs } = this.#at;
    const times = [
      ...[...this.#permits, ...this.#invitations].map(({ untilMs }) => untilMs),
      ...this.#waitedFor().map(({ prefixes }) => timeMs + this.paceMs(prefixes) - LEAD_MS),
      ...this.#waitedFor().map(({ probeAtMs = NEVER }) => probeAtMs),
      ...allRulesOf(this.record).map(({ pause }) => pause?.untilMs ?? NEVER),
    ];
    return Math.min(...times.filter((atMs) => atMs > timeMs));
  }

  save(state: MutableState): void {
    const { target } = this.record;
    const queues = this.#waitedFor();
    if (JSON.stringify(queues) !== this.#stored.queues) {
      if (queues.length === 0) PERMIT_QUEUES.delete(state, target);
      else PERMIT_QUEUES.put(state, target, queues);
    }
    const account: Account = {
      term: this.#at.term,
      permits: this.#permits,
      invitations: this.#invitations,
      paces: [...this.#paces],
    };
    if (
      JSON.stringify(account) === this.#stored.account ||
      PERMIT_ACCOUNTS.put(state, target, account)
    )
      return;
    // There are no more targets than accounts, so one that needs its own finds a spare one.
    const spare = PERMIT_ACCOUNTS.names(state).find(
      (name) => limitedPrefixesOf(TARGETS.get(state, name) ?? plainTarget(name)).length === 0,
    );
    if (spare !== undefined) PERMIT_ACCOUNTS.delete(state, spare);
    PERMIT_ACCOUNTS.put(state, target, account);
  }

  #waitedFor(): readonly Queue[] {
    return this.#queues.filter((queue) => lengthOf(queue) > 0);
  }

  #isReady({ prefixes, probeAtMs = 0 }: Queue): boolean {
    const isPaused = prefixes.some((prefix) => pauseOf(this.record, prefix || '/') !== undefined);
    return !isPaused && probeAtMs <= this.#at.timeMs && this.room(prefixes, 'inviter') > 0;
  }

  #limitsOf(prefix: string): TargetLimits | undefined {
    return (prefix === '' ? this.record : this.record.paths?.find(({ path }) => path === prefix))
      ?.limits;
  }

  /** Between two calls. 0: it has no rate. */
  #distanceMs(prefix: string): number {
    return 1_000 / (this.#limitsOf(prefix)?.callsPerSecond ?? NEVER);
  }

  #behindMs(prefix: string): number {
    return Math.max(0, (this.#paces.get(prefix) ?? 0) - this.#at.timeMs);
  }

  #invited(prefix: string, asker: Asker): number {
    return asker === 'invited' ? 0 : countAt(this.#invitations, prefix);
  }
}

function countAt(claims: readonly Claim[], prefix: string): number {
  return claims.reduce((sum, one) => sum + (one.prefixes.includes(prefix) ? one.count : 0), 0);
}
