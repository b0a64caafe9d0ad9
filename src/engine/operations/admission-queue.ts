// Admission control by queueing delay (architecture.md P8).
//
// A node starts only as many new transactions in each turn of its event loop as keep the turns short.
// All other work runs in every turn, so accepted transactions, Raft and operators come first, and an
// overload forms one queue, here. A slow disk, network or service makes no turn long, and limits nothing.
//
// Invariants
//   AQ1. A queue that drains is absorbed: a burst, or the backlog after a failover. Only one that keeps
//        growing, or stays long, is an overload. Then it is kept short, and the excess is refused at once.
//   AQ2. Each client has its own queue, and they are served round robin, so a flood sheds only itself.
//   AQ3. `done` runs exactly once for each request.
//   AQ4. While the queue grows, the newest request goes first (adaptive LIFO). If that turns out to be an
//        overload, the requests that have waited are the refused ones.
//   AQ5. Shedding ends when the refusals themselves make the turns long, as in a retry storm. Clients
//        that wait in the queue cost less than clients that retry at once.
//
// Sources: Nichols and Jacobson, "Controlling Queue Delay" (CoDel); Maurer, "Fail at Scale"; CockroachDB's
// admission control.

import type { Clock } from '../../base/ports.ts';
import { OverloadDetector } from './overload-detector.ts';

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

interface Waiter extends Applicant {
  readonly sinceMs: number;
}

/** Shorter turns would batch less. A saga takes about ten of them. */
const TURN_MS_TARGET = 20;
/**
 * Most of a transaction's work comes many turns after its admission. With `max` alone, an overloaded
 * node would admit a wave, and then almost nothing until the wave has passed.
 */
const PER_TURN = { min: 4, first: 16, max: 64, maxUnderPressure: 16, decrease: 0.8 };
/** A retry storm: so many consecutive turns are this long and shed this much, at the least limit. */
const STORM = { turns: 3, turnMs: 3 * TURN_MS_TARGET, shedCount: 500 };

export class AdmissionQueue {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'defer'>;
  /** By client, the one to serve next first. None is empty. */
  readonly #queues = new Map<string, Waiter[]>();
  #detector = new OverloadDetector();
  #queued = 0;
  #shedCount = 0;
  #perTurn = PER_TURN.first;
  #admittedInTurn = 0;
  #shedBeforeTurn = 0;
  #stormTurns = 0;
  /** Undefined while nothing has been admitted in this turn. */
  #turnStartMs: number | undefined;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'defer'>) {
    this.#clock = clock;
  }

  /** Admits a request that need not wait. After false, the caller may `enqueue` it. */
  tryAdmit(): boolean {
    if (this.#queued > 0 || this.#admittedInTurn >= this.#perTurn) return false;
    this.#detector.window.arrived += 1;
    this.#countAdmission();
    return true;
  }

  /** Whether `enqueue` would shed the client's request at once. */
  isFull(client: string): boolean {
    const lengthMax = this.#detector.lengthMax(client);
    return (this.#queues.get(client)?.length ?? 0) >= lengthMax / Math.max(1, this.#queues.size);
  }

  /** A follower's queue must not absorb what the leader is shedding. */
  leaderIsShedding(client: string): void {
    this.#detector.isShedding = true;
    this.#detector.countShed(client);
  }

  /** Counts a request that was shed without `enqueue`. */
  countShed(client: string): void {
    this.#shedCount += 1;
    if (!this.isFull(client)) return;
    this.#detector.window.arrived += 1;
    this.#detector.countShed(client);
  }

  enqueue(applicant: Applicant): void {
    const queue = this.#queues.get(applicant.client) ?? [];
    this.#detector.window.arrived += 1;
    if (this.isFull(applicant.client)) {
      this.#shed(applicant, 0);
      return;
    }
    queue.push({ ...applicant, sinceMs: this.#clock.monotonicMs() });
    this.#queues.set(applicant.client, queue);
    this.#queued += 1;
    this.#beginTurn();
  }

  status(): AdmissionStatus {
    const nowMs = this.#clock.monotonicMs();
    const delayMs = this.#delayMs(nowMs);
    this.#detector.observe(nowMs, delayMs, this.#queued);
    const { isShedding } = this.#detector;
    return { queued: this.#queued, delayMs, isShedding, shedCount: this.#shedCount };
  }

  #delayMs(nowMs: number): number {
    let sinceMs = nowMs;
    for (const [oldest] of this.#queues.values())
      sinceMs = Math.min(sinceMs, oldest?.sinceMs ?? nowMs);
    return nowMs - sinceMs;
  }

  #countAdmission(): void {
    this.#admittedInTurn += 1;
    this.#detector.window.admitted += 1;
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
    const isLong = turnMs > TURN_MS_TARGET;
    this.#watchForStorm(turnMs);
    // The limit rises only while it is reached, or an overload would begin with a flood.
    const wanted = isLong
      ? this.#perTurn * PER_TURN.decrease
      : this.#perTurn + Math.min(1, this.#queued);
    const max = this.#detector.isUnderPressure ? PER_TURN.maxUnderPressure : PER_TURN.max;
    this.#perTurn = Math.min(max, Math.max(PER_TURN.min, wanted));
    this.#turnStartMs = undefined;
    this.#admittedInTurn = 0;
    this.#detector.observe(nowMs, this.#delayMs(nowMs), this.#queued);
    // A client that is put back comes up again in this loop, after the others (AQ2).
    for (const [client, queue] of this.#queues) {
      if (this.#admittedInTurn >= this.#perTurn) break;
      this.#queues.delete(client);
      this.#serveNext(client, queue, nowMs);
      if (queue.length > 0) this.#queues.set(client, queue);
    }
  }

  /** Keeps AQ5. */
  #watchForStorm(turnMs: number): void {
    const isOfRefusals =
      this.#perTurn <= PER_TURN.min && this.#shedCount - this.#shedBeforeTurn >= STORM.shedCount;
    this.#stormTurns = isOfRefusals && turnMs > STORM.turnMs ? this.#stormTurns + 1 : 0;
    if (this.#stormTurns >= STORM.turns) this.#detector = new OverloadDetector();
  }

  #serveNext(client: string, queue: Waiter[], nowMs: number): void {
    const limitMs = this.#detector.waitMsMax(client);
    const { isLifo } = this.#detector;
    const take = (): Waiter | undefined => (isLifo ? queue.pop() : queue.shift());
    for (let waiter = take(); waiter !== undefined; waiter = take()) {
      const waitedMs = nowMs - waiter.sinceMs;
      this.#queued -= 1;
      if (waitedMs <= Math.min(limitMs, waiter.waitMsMax)) {
        this.#countAdmission();
        waiter.done('admitted', waitedMs);
        return;
      }
      this.#shed(waiter, waitedMs);
    }
  }

  #shed({ client, done }: Applicant, waitedMs: number): void {
    this.#shedCount += 1;
    this.#detector.countShed(client);
    done('shed', waitedMs);
  }
}
