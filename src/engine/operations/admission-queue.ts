// Admission control by queueing delay.
//
// A node starts only as many new transactions in each turn of its event loop as keep the turns short.
// All other work runs in every turn, so accepted transactions, Raft and operators come first, and an
// overload forms one queue, here. A slow disk, network or service makes no turn long, and limits nothing.
//
// Invariants
//   AQ1. A request that can be served within its time limit waits, as in a burst or after a failover. A queue
//        that keeps growing and needs long to drain is kept short, and the excess is rejected at once.
//   AQ2. Each client has its own queue, and they are served round robin, so a flood sheds only itself.
//   AQ3. `done` runs exactly once for each request.
//   AQ4. A client's requests are served in order. When shedding begins, its oldest ones are rejected,
//        so the work goes to the clients that are most likely to wait still.
//   AQ5. Shedding ends when the rejections themselves make the turns long, as in a retry storm. Clients
//        that wait in the queue cost less than clients that retry at once.
//
// Sources: Nichols and Jacobson, "Controlling Queue Delay" (CoDel); CockroachDB's admission control.

import type { Clock } from '../../base/ports.ts';
import { AcceptBacklog } from './accept-backlog.ts';
import { OverloadDetector, type Queued } from './overload-detector.ts';

export type AdmissionVerdict = 'admitted' | 'shed';

export interface Applicant {
  /** Such as the name of a token. */
  readonly client: string;
  readonly waitMsMax: number;
  readonly done: (verdict: AdmissionVerdict, waitedMs: number) => void;
}

export interface AdmissionStatus {
  readonly queued: number;
  /** How long the oldest request has waited. */
  readonly delayMs: number;
  readonly isShedding: boolean;
  readonly shedCount: number;
}

interface Waiter extends Applicant, Queued {}

/**
 * The aim for one turn of the event loop. Shorter turns would make smaller batches, and longer ones
 * would delay a saga, which takes about ten turns.
 */
const TURN_MS_TARGET = 20;
/**
 * While the node sheds or the queue delays this much, rejections and new connections take a part of each
 * turn. They would crowd the admissions out of a short one.
 */
const CONGESTED = { delayMs: 800, turnMs: 40 };
/**
 * Most of a transaction's work comes many turns after its admission. With `max` alone, an overloaded
 * node would admit a wave, and then almost nothing until the wave has passed.
 */
const PER_TURN = { min: 4, first: 16, max: 64, maxWhileShedding: 32, decrease: 0.8 };
/**
 * Rejecting a whole backlog in one turn would delay heartbeats. But until a client is rejected, it
 * opens a new connection for its next request.
 */
const TRIMMED_PER_TURN_MAX = 1_024;
/**
 * A retry storm is `turns` consecutive turns that each last `turnMs` and shed `shedCount` requests,
 * while the limit of admissions per turn is down to `perTurn`.
 */
const STORM = { turns: 12, turnMs: 3 * TURN_MS_TARGET, shedCount: 500, perTurn: 8 };
/** How many time limits the backlog of a retry storm or of a new leader gets to drain. */
const ABSORBED_LIMITS = 3;

export class AdmissionQueue {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'defer'>;
  /** By client, the one to serve next first. None is empty. */
  readonly #queues = new Map<string, Waiter[]>();
  readonly #lengthMax: number;
  readonly #drainMsMax: number;
  readonly #detector: OverloadDetector;
  readonly #accepts = new AcceptBacklog();
  #queued = 0;
  #shedCount = 0;
  #perTurn = PER_TURN.first;
  #admittedInTurn = 0;
  #shedBeforeTurn = 0;
  #stormTurns = 0;
  /** Undefined while nothing has been admitted or accepted in this turn. */
  #turnStartMs: number | undefined;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'defer'>, lengthMax: number, drainMsMax: number) {
    this.#lengthMax = lengthMax;
    this.#drainMsMax = drainMsMax;
    this.#clock = clock;
    this.#detector = new OverloadDetector(clock.monotonicMs());
  }

  /** Admits a request that need not wait. After false, the caller may `enqueue` it. */
  tryAdmit(): boolean {
    if (this.#queued > 0 || this.#admittedInTurn >= this.#perTurn) return false;
    if (this.#accepts.pausesAdmissions) return false;
    this.#countAdmission();
    return true;
  }

  connectionAccepted(): void {
    this.#accepts.accepted();
    this.#beginTurn();
  }

  /** Whether `enqueue` would shed the client's request at once. */
  isFull(client: string): boolean {
    if (!this.#detector.isShedding && this.#queued < this.#lengthMax) return false;
    const lengthMax = Math.min(this.#lengthMax, this.#detector.lengthMax);
    return (this.#queues.get(client)?.length ?? 0) >= lengthMax / Math.max(1, this.#queues.size);
  }

  /** Makes a follower shed too. Otherwise requests would wait here for an overloaded leader. */
  leaderIsShedding(): void {
    this.#detector.shedFrom(this.#clock.monotonicMs());
  }

  /** Sheds nothing for a while, because a backlog is due that will drain. */
  absorbBacklog(): void {
    this.#detector.absorbUntil(this.#clock.monotonicMs() + ABSORBED_LIMITS * this.#drainMsMax);
  }

  /** Counts a request that was shed without `enqueue`. */
  countShed(client: string): void {
    this.#shedCount += 1;
    if (this.isFull(client)) this.#detector.countShed();
  }

  enqueue(applicant: Applicant): void {
    const queue = this.#queues.get(applicant.client) ?? [];
    if (this.isFull(applicant.client)) {
      this.#shed(applicant, 0);
      return;
    }
    const sinceMs = this.#clock.monotonicMs();
    // An idle node has no turns, so the detector has not seen that its queue was empty.
    if (this.#queued === 0) this.#observe(sinceMs);
    queue.push({ sinceMs, admittedBefore: this.#detector.admittedCount, ...applicant });
    this.#queues.set(applicant.client, queue);
    this.#queued += 1;
    this.#beginTurn();
  }

  status(): AdmissionStatus {
    const delayMs = this.#observe(this.#clock.monotonicMs());
    const { isShedding } = this.#detector;
    return { queued: this.#queued, delayMs, isShedding, shedCount: this.#shedCount };
  }

  /** Returns how long the oldest request has waited. */
  #observe(nowMs: number): number {
    let oldest: Waiter | undefined;
    for (const [first] of this.#queues.values())
      if (first !== undefined && first.sinceMs < (oldest?.sinceMs ?? Infinity)) oldest = first;
    this.#detector.observe(nowMs, oldest, this.#queued, this.#drainMsMax);
    return nowMs - (oldest?.sinceMs ?? nowMs);
  }

  #countAdmission(): void {
    this.#admittedInTurn += 1;
    this.#detector.countAdmission();
    this.#beginTurn();
  }

  #beginTurn(): void {
    if (this.#turnStartMs !== undefined) return;
    this.#turnStartMs = this.#clock.monotonicMs();
    this.#shedBeforeTurn = this.#shedCount;
    this.#clock.defer(() => this.#endTurn());
  }

  #endTurn(): void {
    const nowMs = this.#clock.monotonicMs();
    const turnMs = nowMs - (this.#turnStartMs ?? nowMs);
    this.#watchForStorm(turnMs);
    const delayMs = this.#observe(nowMs);
    const isCongested = this.#detector.isShedding || delayMs > CONGESTED.delayMs;
    const isLong = turnMs > (isCongested ? CONGESTED.turnMs : TURN_MS_TARGET);
    // The limit rises only while requests queue. Otherwise it would grow on a quiet node, which
    // would then admit a flood at the start of an overload.
    const wanted = isLong
      ? this.#perTurn * PER_TURN.decrease
      : this.#perTurn + Math.min(1, this.#queued);
    const max = this.#detector.isShedding ? PER_TURN.maxWhileShedding : PER_TURN.max;
    if (this.#admittedInTurn > 0) this.#perTurn = Math.min(max, Math.max(PER_TURN.min, wanted));
    this.#turnStartMs = undefined;
    this.#admittedInTurn = 0;
    if (this.#detector.isShedding) this.#trim(nowMs);
    this.#accepts.turnEnded(nowMs);
    if (this.#accepts.isWatching) this.#beginTurn();
    if (this.#accepts.pausesAdmissions) return;
    // A client that is put back comes up again in this loop, after the others (AQ2).
    for (const [client, queue] of this.#queues) {
      if (this.#admittedInTurn >= this.#perTurn) break;
      this.#queues.delete(client);
      this.#serveNext(queue, nowMs);
      if (queue.length > 0) this.#queues.set(client, queue);
    }
  }

  /** Stops the shedding for a while when it has caused a retry storm (AQ5). */
  #watchForStorm(turnMs: number): void {
    const isOfRejections =
      this.#detector.isShedding &&
      this.#perTurn <= STORM.perTurn &&
      this.#shedCount - this.#shedBeforeTurn >= STORM.shedCount;
    this.#stormTurns = isOfRejections && turnMs > STORM.turnMs ? this.#stormTurns + 1 : 0;
    if (this.#stormTurns >= STORM.turns) this.absorbBacklog();
  }

  /** Cuts each queue to its share (AQ4). */
  #trim(nowMs: number): void {
    const lengthMax = Math.ceil(this.#detector.lengthMax / this.#queues.size);
    let budget = TRIMMED_PER_TURN_MAX;
    for (const queue of this.#queues.values()) {
      const excess = queue.splice(0, Math.min(budget, queue.length - lengthMax));
      budget -= excess.length;
      this.#queued -= excess.length;
      for (const waiter of excess) this.#shed(waiter, nowMs - waiter.sinceMs);
    }
  }

  #serveNext(queue: Waiter[], nowMs: number): void {
    for (let waiter = queue.shift(); waiter !== undefined; waiter = queue.shift()) {
      const waitedMs = nowMs - waiter.sinceMs;
      this.#queued -= 1;
      if (waitedMs <= waiter.waitMsMax) {
        this.#countAdmission();
        waiter.done('admitted', waitedMs);
        return;
      }
      this.#shed(waiter, waitedMs);
    }
  }

  #shed({ done }: Applicant, waitedMs: number): void {
    this.#shedCount += 1;
    this.#detector.countShed();
    done('shed', waitedMs);
  }
}
