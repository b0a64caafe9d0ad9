// The leader's clock for cluster time: the timestamp in log entries, which decisions use instead of
// a node's wall clock.
//
// Owns: the leader's cluster time, and its samples of the other nodes' clocks. Does not own: the
// last time in the log (state.ts), and leadership transfer (leader-health.ts).
//
// Cluster time continues from the last time in the log, by the monotonic clock of the leader. It is
// slewed towards the median of the voters' wall clocks (the lower one of two), by running at most a
// tenth faster or slower, and only while a majority with the leader agrees. When a majority first
// agrees after a change of leader, it steps forward by up to a minute.
//
// A larger step is a jump. One bad time server can move a majority of the wall clocks, and cluster
// time cannot go back. So it jumps at once only in a cluster that is new or restored from a backup,
// and after an outage of up to a week, which no monotonic clock has measured. Otherwise the wall
// clocks must stay ahead for a quarter of an hour first.
//
// Invariants
//   CT1. The time is an integer and never decreases. It never depends on one wall clock alone,
//        except in a cluster with one voter, and in a new cluster until a majority first agrees
//        (`firstTimeMs` in leader.ts).
//   CT2. A jump reaches the log only in an entry with commands. The code that builds that entry is
//        given the jump (`takeJump`), so that it can record it.

import { voterIds } from './membership.ts';
import { hasQuorum, majorityOf } from './quorum.ts';
import type {
  ClockJump,
  ClockSkew,
  Configuration,
  Instant,
  LogTimeMs,
  MonotonicMs,
  NodeId,
  WallMs,
} from './types.ts';

/** Wall clocks within this distance of the median agree. */
export const CLOCK_AGREEMENT_MS = 500;
/** A lag of up to this much can be ordinary skew plus a small step, such as a leap second. */
export const SMALL_STEP_BACK_MS = 2_000;
/** Cluster time runs at most this much faster or slower than the monotonic clock. */
const SLEW_RATE_MAX = 0.1;
/** A slower response is not sampled, because its time can be off by half of the round trip. */
const ROUND_TRIP_MS_MAX = 400;
const SAMPLE_AGE_MS_MAX = 5_000;
const STEP_MS_MAX = 60_000;
const JUMP_CONFIRMATION_MS = 15 * 60_000;

/**
 * How much a new leader knows about the time since the last entry. `measured`: its own monotonic
 * clock covers that time. `outage`: only wall clocks do. `newCluster`: it is new or restored.
 */
export type Continuity = 'measured' | 'outage' | 'newCluster';

const IMMEDIATE_JUMP_MS_MAX: Readonly<Record<Continuity, number>> = {
  measured: STEP_MS_MAX,
  outage: 7 * 24 * 3_600_000,
  newCluster: Number.POSITIVE_INFINITY,
};

interface Sample {
  /**
   * The wall clock of the other node minus the monotonic clock of this one. So it does not matter
   * if our own wall clock jumps.
   */
  readonly offsetMs: number;
  readonly atMs: MonotonicMs;
}

/** The leader's source of cluster time: the timestamps in log entries. */
export class ClusterClock {
  #timeMs: LogTimeMs;
  #atMs: MonotonicMs;
  /**
   * The agreed time minus cluster time, which is still to be slewed away. Positive means behind.
   */
  #errorMs = 0;
  /** When a majority last agreed; at first, when this node became the leader. */
  #agreedAtMs: MonotonicMs;
  #hasAgreedSinceElection = false;
  #suspect = false;
  #aheadOfWallMs = 0;
  #wasAheadOfWall = false;
  #aheadOfWallUntilMs: LogTimeMs = 0;
  #behindMs = 0;
  #continuousSinceMs: LogTimeMs;
  /** Since when a majority of the clocks has been more than `STEP_MS_MAX` ahead. */
  #jumpPendingSinceMs: MonotonicMs | undefined;
  /** A jump that no entry has recorded yet. */
  #jump: ClockJump | undefined;
  readonly #startMs: LogTimeMs;
  readonly #continuity: Continuity;
  readonly #samples = new Map<NodeId, Sample>();

  constructor(lastTimeMs: LogTimeMs, now: Instant, continuity: Continuity = 'outage') {
    this.#timeMs = lastTimeMs;
    this.#startMs = lastTimeMs;
    this.#continuousSinceMs = lastTimeMs;
    this.#continuity = continuity;
    this.#agreedAtMs = now.monotonicMs;
    this.#atMs = now.monotonicMs;
  }

  /** Whether this node's wall clock disagrees with a majority that agrees. */
  get suspect(): boolean {
    return this.#suspect;
  }

  /** Whether a majority of the wall clocks has agreed since this node became the leader. */
  get hasAgreedSinceElection(): boolean {
    return this.#hasAgreedSinceElection;
  }

  /**
   * Whether no majority of the wall clocks has agreed for some seconds, or they are more than
   * `STEP_MS_MAX` from cluster time.
   */
  get isUnsynchronized(): boolean {
    const isFar = this.#jumpPendingSinceMs !== undefined || this.#aheadOfWallMs > STEP_MS_MAX;
    return isFar || this.#atMs - this.#agreedAtMs > SAMPLE_AGE_MS_MAX;
  }

  /**
   * How far cluster time is ahead of wall-clock time, or 0 within `CLOCK_AGREEMENT_MS`. It is
   * subtracted before cluster time is compared with a wall-clock date.
   */
  get aheadOfWallMs(): number {
    return this.#aheadOfWallMs;
  }

  skew(now: Instant): ClockSkew {
    const timeMs = this.read(now);
    return {
      behindMs: Math.max(this.#behindMs, Math.ceil(now.wallMs - timeMs)),
      aheadOfWallUntilMs:
        this.#aheadOfWallMs > SMALL_STEP_BACK_MS ? timeMs : this.#aheadOfWallUntilMs,
      continuousSinceMs: this.#continuousSinceMs,
    };
  }

  /** Cluster time for an entry that cannot record a jump (CT2). */
  readWithoutJump(now: Pick<Instant, 'monotonicMs'>): LogTimeMs {
    return this.read(now) - (this.#jump?.byMs ?? 0);
  }

  takeJump(): ClockJump | undefined {
    const jump = this.#jump;
    this.#jump = undefined;
    return jump;
  }

  /** Whether cluster time was over `STEP_MS_MAX` ahead of wall-clock time since the last call. */
  takeWasAheadOfWall(): boolean {
    const wasAheadOfWall = this.#wasAheadOfWall;
    this.#wasAheadOfWall = this.#aheadOfWallMs > STEP_MS_MAX;
    return wasAheadOfWall;
  }

  /** Cluster time now. */
  read(now: Pick<Instant, 'monotonicMs'>): LogTimeMs {
    return Math.floor(this.#exact(now.monotonicMs));
  }

  /** Records the wall clock of another node, read at some moment between `sentAtMs` and now. */
  sample(peer: NodeId, wallMs: WallMs, sentAtMs: MonotonicMs, now: Instant): void {
    const roundTripMs = now.monotonicMs - sentAtMs;
    if (roundTripMs < 0 || roundTripMs > ROUND_TRIP_MS_MAX) return;
    const offsetMs = wallMs + roundTripMs / 2 - now.monotonicMs;
    this.#samples.set(peer, { offsetMs, atMs: now.monotonicMs });
  }

  /** How far a peer's wall clock is ahead of ours; undefined when not known. */
  offsetOf(peer: NodeId, now: Instant): number | undefined {
    const wallMs = this.#wallTimeOf(peer, now);
    return wallMs === undefined ? undefined : Math.round(wallMs - now.wallMs);
  }

  /** Whether a peer's wall clock is known to be near the voters' median now. */
  agrees(peer: NodeId, now: Instant, configuration: Configuration, self: NodeId): boolean {
    const wallTimes = this.#wallTimes(configuration, self, now);
    const medianMs = lowerMedian(wallTimes.values());
    const wallMs = wallTimes.get(peer);
    if (medianMs === undefined || wallMs === undefined) return false;
    return Math.abs(wallMs - medianMs) <= CLOCK_AGREEMENT_MS;
  }

  /**
   * Compares the wall clocks again. Called with each heartbeat, and as soon as a majority may have
   * been sampled.
   */
  evaluate(configuration: Configuration, self: NodeId, now: Instant): void {
    this.#timeMs = this.#exact(now.monotonicMs);
    this.#atMs = now.monotonicMs;
    this.#errorMs = 0;
    this.#suspect = false;
    if (this.#aheadOfWallMs > SMALL_STEP_BACK_MS) this.#aheadOfWallUntilMs = this.read(now);
    const wallTimes = this.#wallTimes(configuration, self, now);
    const medianMs = lowerMedian(wallTimes.values());
    if (medianMs === undefined) return;
    const near = (id: NodeId): boolean =>
      Math.abs((wallTimes.get(id) ?? Number.POSITIVE_INFINITY) - medianMs) <= CLOCK_AGREEMENT_MS;
    const isAgreed = hasQuorum(configuration, near);
    const aheadOfWallMs = Math.floor(
      this.#timeMs - (isAgreed ? medianMs : Math.max(...wallTimes.values())),
    );
    this.#aheadOfWallMs = aheadOfWallMs > CLOCK_AGREEMENT_MS ? aheadOfWallMs : 0;
    this.#wasAheadOfWall ||= aheadOfWallMs > STEP_MS_MAX;
    this.#behindMs = Math.max(0, -aheadOfWallMs);
    if (!isAgreed) return;
    this.#agreedAtMs = now.monotonicMs;
    this.#suspect = Math.abs(now.wallMs - medianMs) > CLOCK_AGREEMENT_MS;
    const beforeMs = this.#timeMs;
    this.#follow(medianMs, now.monotonicMs);
    if (this.#timeMs > beforeMs) {
      this.#continuousSinceMs = this.read(now);
      this.#behindMs = 0;
    }
    this.#hasAgreedSinceElection = true;
    if (!this.#suspect && this.#jumpPendingSinceMs === undefined)
      this.#errorMs = medianMs - this.#timeMs;
  }

  #follow(medianMs: WallMs, nowMs: MonotonicMs): void {
    const byMs = Math.floor(medianMs - this.#timeMs);
    if (byMs <= STEP_MS_MAX) {
      this.#jumpPendingSinceMs = undefined;
      if (!this.#hasAgreedSinceElection) this.#timeMs = Math.max(this.#timeMs, medianMs);
      return;
    }
    this.#jumpPendingSinceMs ??= nowMs;
    const isImmediate =
      !this.#hasAgreedSinceElection && byMs <= IMMEDIATE_JUMP_MS_MAX[this.#continuity];
    if (!isImmediate && nowMs - this.#jumpPendingSinceMs < JUMP_CONFIRMATION_MS) return;
    this.#jumpPendingSinceMs = undefined;
    this.#timeMs += byMs;
    const isOutage = isImmediate && byMs <= IMMEDIATE_JUMP_MS_MAX.outage;
    this.#jump = {
      byMs: byMs + (this.#jump?.byMs ?? 0),
      outageSinceMs: isOutage ? this.#startMs : undefined,
    };
  }

  #exact(monotonicMs: MonotonicMs): number {
    const elapsedMs = Math.max(0, monotonicMs - this.#atMs);
    const slewMs = Math.min(Math.abs(this.#errorMs), elapsedMs * SLEW_RATE_MAX);
    return this.#timeMs + elapsedMs + Math.sign(this.#errorMs) * slewMs;
  }

  #wallTimeOf(peer: NodeId, now: Instant): WallMs | undefined {
    const sample = this.#samples.get(peer);
    if (sample === undefined || now.monotonicMs - sample.atMs > SAMPLE_AGE_MS_MAX) return undefined;
    return sample.offsetMs + now.monotonicMs;
  }

  #wallTimes(
    configuration: Configuration,
    self: NodeId,
    now: Instant,
  ): ReadonlyMap<NodeId, WallMs> {
    const wallTimes = new Map<NodeId, WallMs>();
    for (const id of voterIds(configuration)) {
      const wallMs = id === self ? now.wallMs : this.#wallTimeOf(id, now);
      if (wallMs !== undefined) wallTimes.set(id, wallMs);
    }
    return wallTimes;
  }
}

/**
 * The median, or the lower one of the two in the middle: at least half of the clocks show this time
 * or a later one.
 */
export function lowerMedian(wallTimes: Iterable<WallMs>): WallMs | undefined {
  const ascending = [...wallTimes].sort((left, right) => left - right);
  return ascending[ascending.length - majorityOf(ascending.length)];
}
