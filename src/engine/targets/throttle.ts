// The throttle through which the scheduler starts every call, whatever its protocol.
//
// Owns: the lanes of a leader, their timers, and which transaction is held back at which of them. Does not own: whose
// turn it is (queue.ts), and when a circuit opens (participants/target.ts).
//
// Invariants
//   G1. From the moment in which the leader has applied a pause or new limits, no request is written that was
//       admitted before. Such a call comes to the throttle again.
//   G2. A transaction that is held back costs neither a command nor a read. It is woken when its turn has come.
//   G3. A target may hold back one more transaction only while it has fewer than there are still places.
//   G4. A target with a record always has a lane. When there is no room for others, they have no figures, and
//       nothing is held back for them.

import type { Cancel, Clock } from '../../base/ports.ts';
import { errorKindOf, isUnreached, plainTarget, type TargetRecord } from '../machine/index.ts';
import type { CallOutcome } from './caller-port.ts';
import { Lane } from './queue.ts';

const LANES_MAX = 2_000;
/** So many lanes are looked at to find one that can be forgotten. */
const SPARE_LOOKS = 8;
const TURN_MS_MIN = 10;
/** The rate of release can change, and cluster time can run faster than the clock of this node. */
const TURN_MS_MAX = 1_000;
const PROBE_GAP_MS_MIN = 250;
/** All targets that are down are together tried no more often than this. */
const PROBES_PER_SECOND_MAX = 500;

export interface ThrottleConfig {
  /** How fast the backlog of a target is released, unless the target has a rate of its own. */
  readonly releasePerSecond: number;
  /** Places for transactions that are held back (G3). */
  readonly heldBackMax: number;
}

interface ThrottlePorts {
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly records: () => ReadonlyMap<string, TargetRecord>;
  /** The transaction is to be looked at. `looked` must follow. */
  readonly wake: (gid: string) => void;
  /** A target has gone down or come back. */
  readonly reachChanged: () => void;
}

export class TargetThrottle {
  readonly #ports: ThrottlePorts;
  readonly #config: ThrottleConfig;
  readonly #lanes = new Map<string, Lane>();
  readonly #timers = new Map<Lane, { readonly atMs: number; readonly cancel: Cancel }>();
  readonly #lanesOfGid = new Map<string, readonly Lane[]>();
  #records: ReadonlyMap<string, TargetRecord> = new Map();
  #heldBackCount = 0;
  #rulesVersion = 0;

  constructor(ports: ThrottlePorts, config: ThrottleConfig) {
    this.#ports = ports;
    this.#config = config;
  }

  get lanes(): ReadonlyMap<string, Lane> {
    return this.#lanes;
  }

  get heldBackCount(): number {
    return this.#lanesOfGid.size;
  }

  get rulesVersion(): number {
    return this.#rulesVersion;
  }

  /** To be called before the first call of a leader, and whenever the records have changed. */
  readRecords(): void {
    const before = this.#records;
    this.#records = this.#ports.records();
    this.#rulesVersion += 1;
    for (const target of this.#records.keys()) {
      if (!this.#lanes.has(target)) this.#laneOf(target).rulesVersion = this.#rulesVersion;
    }
    for (const [target, lane] of this.#lanes) {
      if (!this.#records.has(target) && !before.has(target)) continue;
      // One entry can end a pause and also give the place of its record to another target.
      const record = this.#records.get(target) ?? plainTarget(target);
      if (rulesOf(record) !== rulesOf(lane.record)) lane.rulesVersion = this.#rulesVersion;
      lane.record = record;
      this.#arm(lane);
    }
  }

  clear(): void {
    for (const { cancel } of this.#timers.values()) cancel();
    this.#timers.clear();
    this.#lanes.clear();
    this.#lanesOfGid.clear();
    this.#heldBackCount = 0;
  }

  /** `noPlace`: the call must not start, and nobody will wake the transaction. */
  admit(
    target: string,
    gid: string,
    sinceMs: number,
    nowMs: number,
  ): 'start' | 'heldBack' | 'noPlace' {
    const lane = this.#lanes.get(target);
    if (lane === undefined || lane.admit(gid, sinceMs, nowMs)) return 'start';
    const lanes = this.#lanesOfGid.get(gid) ?? [];
    if (!lanes.includes(lane)) {
      if (lane.waitingCount >= this.#config.heldBackMax - this.#heldBackCount) return 'noPlace';
      this.#lanesOfGid.set(gid, lanes.concat(lane));
      this.#heldBackCount += 1;
    }
    lane.enqueue(gid, sinceMs, nowMs);
    return 'heldBack';
  }

  /** To be called after each look at a transaction, with the targets that have held it back in this look. */
  looked(gid: string, heldBackAt?: ReadonlySet<string>): void {
    const lanes = this.#heldBackCount === 0 ? undefined : this.#lanesOfGid.get(gid);
    if (lanes === undefined) return;
    const stillWaits = (lane: Lane): boolean => heldBackAt?.has(lane.record.target) === true;
    for (const lane of lanes) {
      lane.looked(gid, stillWaits(lane));
      this.#arm(lane);
    }
    const kept = lanes.filter(stillWaits);
    this.#heldBackCount -= lanes.length - kept.length;
    if (kept.length === 0) this.#lanesOfGid.delete(gid);
    else if (kept.length < lanes.length) this.#lanesOfGid.set(gid, kept);
  }

  /** `rulesVersion`: as it was when the call was admitted (G1). */
  mayWrite(target: string, rulesVersion: number): boolean {
    if (rulesVersion === this.#rulesVersion) return true;
    return (this.#lanes.get(target)?.rulesVersion ?? 0) <= rulesVersion;
  }

  /** A call is handed to its caller. Exactly one `ended` follows. */
  began(target: string): Lane {
    const lane = this.#laneOf(target);
    lane.inflight += 1;
    return lane;
  }

  ended(lane: Lane, url: string, outcome: CallOutcome | undefined): void {
    lane.inflight -= 1;
    const nowMs = this.#ports.nowMs();
    const wasDown = lane.isDown;
    if (outcome?.kind === 'notSent') {
      if (outcome.reason === 'circuitOpen')
        lane.circuitRefused(url, outcome.retryAfterMs ?? 0, nowMs);
    } else if (outcome !== undefined) {
      const { kind, detail, durationMs } = outcome;
      const errorKind = kind === 'unknown' ? errorKindOf({ outcome: kind, detail }) : undefined;
      lane.health.count(nowMs, durationMs, errorKind);
      if (errorKind === undefined) lane.answeredUrl = url;
      if (wasDown && !isUnreached(errorKind)) lane.reached(nowMs);
    }
    if (lane.isDown !== wasDown) this.#ports.reachChanged();
    this.#arm(lane);
  }

  #laneOf(target: string): Lane {
    let lane = this.#lanes.get(target);
    if (lane === undefined) {
      const record = this.#records.get(target);
      lane = new Lane(record ?? plainTarget(target), {
        releasePerSecond: () => this.#config.releasePerSecond,
        probeGapMs: () =>
          Math.max(PROBE_GAP_MS_MIN, (1_000 * this.#timers.size) / PROBES_PER_SECOND_MAX),
      });
      if (this.#makeRoom() || record !== undefined) this.#lanes.set(target, lane);
    }
    return lane;
  }

  /** Lanes that are in use go to the end, so that the next search begins with others. */
  #makeRoom(): boolean {
    let lookCount = 0;
    for (const [target, lane] of this.#lanes) {
      if (this.#lanes.size < LANES_MAX || lookCount === SPARE_LOOKS) break;
      lookCount += 1;
      this.#lanes.delete(target);
      if (lane.inflight + lane.waitingCount > 0 || this.#records.has(target))
        this.#lanes.set(target, lane);
    }
    return this.#lanes.size < LANES_MAX;
  }

  #arm(lane: Lane): void {
    // The lane of a call can be one of an earlier leadership.
    if (lane.waitingCount === 0 || this.#lanes.get(lane.record.target) !== lane) return;
    const { clock, nowMs, wake } = this.#ports;
    const turnInMs = lane.nextTurnInMs(nowMs());
    if (turnInMs === Number.POSITIVE_INFINITY) return;
    const delayMs = turnInMs === 0 ? 0 : Math.min(Math.max(turnInMs, TURN_MS_MIN), TURN_MS_MAX);
    const atMs = clock.monotonicMs() + delayMs;
    const armed = this.#timers.get(lane);
    if (armed !== undefined && armed.atMs <= atMs) return;
    armed?.cancel();
    const cancel = clock.after(delayMs, () => {
      this.#timers.delete(lane);
      for (const gid of lane.invite(nowMs())) wake(gid);
      this.#arm(lane);
    });
    this.#timers.set(lane, { atMs, cancel });
  }
}

function rulesOf({ pause, limits }: TargetRecord): string {
  return JSON.stringify([pause, limits]);
}
