// The leader's transport for callbacks and check-backs that name a queue. It matches due work with
// the polls of workers. All of this is in memory: a new leader finds the due work in the state, and
// the workers poll again.
//
// Invariants
//   QU1. A worker gets only the workflows and barriers that its last poll names, only gids that its
//        token may use, and no more items than it has room for.
//   QU2. An item for which no worker has room waits here as a gid, and costs neither a command nor
//        a read. When its turn comes, the dispatcher reserves room and wakes its transaction.
//   QU3. Sending an item does not prove that a worker got it. A workflow is delivered again until a
//        run has the lease. A check-back is decided only by an answer with the delivery's id.
//   QU4. All queues share a limit on waiting items, and a limit on wait lists. A queue may add an
//        item or a list only while it holds fewer of them than remain free.
//   QU5. While items wait at the throttle, the other items with their audience (wait-list.ts) are
//        not woken. So under a limit, a delivery costs a few reads, however large the backlog is.
//   QU6. A worker gets only as many runs of a workflow as it can start soon (intake.ts). It gets a
//        workflow that is suspected of crashing workers only if the run would be isolated enough
//        from other suspects (patterns/typed-workflows/failing-runs.ts).
//   QU7. During its backoff, a rejected workflow goes once to each worker that has not rejected it.

import type { Cancel, Clock, Random } from '../../base/ports.ts';
import { WORK_PER_POLL_MAX } from '../../contract/queue-protocol.ts';
import { rejectedUntilMs } from '../patterns/index.ts';
import type { CallOutcome } from '../targets/index.ts';
import type { Transaction } from '../transaction/index.ts';
import { Claims } from './claims.ts';
import { NOT_DELIVERED, outcomeOfAnswer, outcomeOfTimeout, outcomeWhenOver } from './outcomes.ts';
import { ThrottledWork } from './throttled-work.ts';
import {
  type Answer,
  DELIVERY_TIMEOUT_MS,
  type Poll,
  type Poller,
  type WorkItem,
} from './types.ts';
import { type Audience, isSameAudience, type Waiter } from './wait-list.ts';
import { WorkQueue } from './work-queue.ts';
import { type Delivery, type QueueCall, type Reservation, Worker } from './worker.ts';
import { WorkerLoad } from './worker-load.ts';
import { WorkerSlots } from './worker-slots.ts';

const SWEEP_MS = 200;
/**
 * A worker's room still counts for this long after its poll has ended, so that work is ready when
 * its next poll arrives.
 */
const NEXT_POLL_MS = 500;
const WORKER_FORGOTTEN_MS = 10_000;
/**
 * A reservation expires after this long, in case the scheduler never evaluates the woken
 * transaction, for example because the transaction is damaged.
 */
const RESERVATION_MS = 5_000;
/** The delay before a workflow that a worker has given back is delivered again. */
const BUSY_MS = 200;
const WAIT_LISTS_MAX = 20_000;

interface DispatcherDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Makes the scheduler evaluate the transaction. A call of `evaluated` follows. */
  readonly wake: (gid: string) => void;
}

interface DispatcherConfig {
  readonly heldBackMax: number;
  readonly adaptiveIntake: boolean;
}

export class QueueDispatcher {
  readonly #deps: DispatcherDeps;
  readonly #config: DispatcherConfig;
  readonly #queues = new Map<string, WorkQueue>();
  readonly #waiters = new Map<string, Waiter>();
  readonly #reservations = new Map<string, Reservation>();
  readonly #deliveries = new Map<string, Delivery>();
  readonly #throttled = new ThrottledWork();
  /** The workers that may have gained room, or deliveries to send, since the last flush. */
  readonly #changed = new Set<Worker>();
  readonly #slots = new WorkerSlots();
  readonly #claims: Claims;
  #workerCount = 0;
  #listCount = 0;
  #isLeading = false;
  #cancelSweep: Cancel | undefined;

  constructor(deps: DispatcherDeps, config: DispatcherConfig) {
    this.#deps = deps;
    this.#config = config;
    this.#claims = new Claims(config.heldBackMax, (worker) => this.#flushLater(worker));
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  get queues(): ReadonlyMap<string, WorkQueue> {
    return this.#queues;
  }

  /** The items that are assigned to a worker, but that the worker has not taken yet. */
  get assigned(): readonly Reservation[] {
    const delivered = [...this.#deliveries.values()].map(({ reservation }) => reservation);
    return [...this.#reservations.values(), ...delivered];
  }

  waiterOf(gid: string): Waiter | undefined {
    return this.#waiters.get(gid);
  }

  /** Whether the waiters with this audience wait for a pause or a limit (QU5). */
  isThrottled(audience: Audience): boolean {
    return this.#throttled.blocks(audience, this.#nowMs());
  }

  lead(): void {
    this.#isLeading = true;
  }

  stop(): void {
    this.#isLeading = false;
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
    for (const delivery of [...this.#deliveries.values()]) this.#end(delivery, NOT_DELIVERED);
    for (const { workers } of this.#queues.values()) {
      for (const worker of workers.values()) {
        this.#respond(worker, []);
        this.#slots.replace(worker.token, worker.poll, undefined);
      }
    }
    for (const all of [this.#queues, this.#waiters, this.#reservations, this.#changed]) all.clear();
    this.#throttled.clear();
    this.#claims.clear();
    this.#listCount = 0;
  }

  // ------------------------------------------------------------------------------ the scheduler

  /**
   * Finds a worker for a due item. `start`: room at a worker is reserved, and `call` may follow.
   * `heldBack`: the item waits here until the dispatcher wakes it. `noPlace`: the item must wait,
   * but cannot be listed here, so the dispatcher will not wake it.
   */
  admit(gid: string, audience: Audience, sinceMs: number): 'start' | 'heldBack' | 'noPlace' {
    const reserved = this.#reservations.get(gid);
    const waiter = this.#waiters.get(gid);
    // The audiences are compared because an operator may have changed the item's queue address.
    if (reserved !== undefined && isSameAudience(reserved.audience, audience)) {
      if (reserved.worker.free >= 0 && reserved.worker.mayTake(audience)) return 'start';
    } else if (waiter !== undefined && isSameAudience(waiter.list.audience, audience)) {
      return 'heldBack';
    }
    const queue = this.#queues.get(audience.queue);
    const isNext = this.#throttled.has(gid) || queue?.listOf(audience) === undefined;
    this.evaluated(gid, undefined);
    // The workflow is due, so an earlier run has lost its lease.
    this.#claims.delete(gid);
    const worker = isNext ? queue?.workerFor(audience) : undefined;
    if (worker === undefined) return this.#holdBack(gid, audience, sinceMs);
    this.#reserve(gid, worker, audience, sinceMs);
    return 'start';
  }

  /** As `admit`, for a rejected workflow during its backoff (QU7). */
  offer(gid: string, audience: Audience, sinceMs: number): 'start' | 'heldBack' | 'noPlace' {
    // Records the rejection here too, because the scheduler evaluates a workflow with a call in
    // flight before `changed` has seen the rejection.
    this.#claims.rejected(gid);
    const rejectedBy = this.#claims.rejections.of(gid);
    if (rejectedBy === undefined) return 'noPlace';
    return this.admit(gid, { ...audience, rejectedBy }, sinceMs);
  }

  /** Call this after each evaluation of a transaction, to free a reservation that was not used. */
  evaluated(gid: string, waitsFor: 'worker' | 'throttle' | undefined): void {
    const unused = this.#reservations.size === 0 ? undefined : this.#release(gid);
    if (unused !== undefined) this.#claims.delete(gid);
    if (waitsFor === 'throttle' && unused !== undefined)
      this.#throttled.add(gid, unused.audience, this.#nowMs());
    else this.#leaveThrottle(gid);
    const staysListed = waitsFor === 'worker' || this.#waiters.size === 0;
    const waiter = staysListed ? undefined : this.#waiters.get(gid);
    if (waiter !== undefined) this.#dequeue(waiter);
  }

  /** Starts the call that `admit` has allowed. `done` runs once, and never before this returns. */
  call({ request, mayWrite, isOver, done }: QueueCall): void {
    const reservation = this.#release(request.gid);
    if (reservation === undefined) throw new Error(`${request.gid} has no room reserved`);
    const endsAtMs = Number.POSITIVE_INFINITY;
    const delivery = { request, mayWrite, isOver, done, reservation, sent: undefined, endsAtMs };
    this.#deliveries.set(request.gid, delivery);
    reservation.worker.outbox.add(delivery);
  }

  /** Call when a command has changed the transaction. */
  changed(gid: string, after: Transaction | undefined): void {
    const delivery = this.#deliveries.size === 0 ? undefined : this.#deliveries.get(gid);
    const isOver = delivery?.isOver() === true;
    const nowMs = this.#nowMs();
    this.#claims.changed(gid, after, isOver && delivery.sent !== undefined, nowMs);
    if (isOver) this.#end(delivery, outcomeWhenOver(delivery, nowMs));
    if (after !== undefined && rejectedUntilMs(after) !== undefined) this.#deps.wake(gid);
  }

  // -------------------------------------------------------------------------------- the workers

  /** Returns false if there are too many workers. Otherwise `respond` runs once. */
  poll(
    poll: Poll,
    poller: Poller,
    waitMs: number,
    respond: (work: readonly WorkItem[]) => void,
  ): boolean {
    const key = `${poller.name} ${poller.gidPrefix ?? ''} ${poll.worker}`;
    const known = this.#queues.get(poll.queue)?.workers.get(key);
    if (known !== undefined && poll.seq < known.poll.seq) {
      respond([]);
      return true;
    }
    if (!this.#slots.replace(poller.name, known?.poll, poll)) return false;
    const worker = known ?? this.#newWorker(poll, poller);
    if (known === undefined) this.#queueOf(poll.queue).workers.set(key, worker);
    this.#respond(worker, []);
    worker.update(poll);
    worker.respond = respond;
    worker.isAuthorized = poller.isAuthorized;
    worker.seenAtMs = this.#nowMs();
    worker.pollEndsAtMs = worker.seenAtMs + waitMs;
    if (worker.room === 0) this.#respond(worker, []);
    this.#flushLater(worker);
    this.#sweepLater();
    return true;
  }

  answer(queue: string, answer: Answer): void {
    const delivery = this.#deliveries.get(answer.gid);
    if (delivery?.sent?.id !== answer.id || delivery.reservation.audience.queue !== queue) return;
    const nowMs = this.#nowMs();
    const outcome = outcomeOfAnswer(delivery, answer, nowMs - delivery.sent.atMs);
    if (outcome === undefined) delivery.endsAtMs = Math.min(delivery.endsAtMs, nowMs + BUSY_MS);
    else this.#end(delivery, outcome);
  }

  // ------------------------------------------------------------------------------------ waiting

  #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  #newWorker(poll: Poll, poller: Poller): Worker {
    this.#workerCount += 1;
    const { workers } = this.#queueOf(poll.queue);
    const peers = (): readonly WorkerLoad[] => Array.from(workers.values(), ({ load }) => load);
    const load = new WorkerLoad(this.#config.adaptiveIntake, peers);
    return new Worker(poll, poller, this.#workerCount, load);
  }

  #queueOf(name: string): WorkQueue {
    const queue = this.#queues.get(name) ?? new WorkQueue(name);
    this.#queues.set(name, queue);
    return queue;
  }

  #forgetIfUnused({ name, workers, waitingCount }: WorkQueue): void {
    if (workers.size + waitingCount === 0) this.#queues.delete(name);
  }

  #holdBack(gid: string, audience: Audience, sinceMs: number): 'heldBack' | 'noPlace' {
    const queue = this.#queueOf(audience.queue);
    const needsList = queue.listOf(audience) === undefined;
    const isFull =
      queue.waitingCount >= this.#config.heldBackMax - this.#waiters.size ||
      (needsList && queue.listCount >= WAIT_LISTS_MAX - this.#listCount) ||
      (needsList && !queue.mayAddList(audience));
    if (isFull) {
      this.#forgetIfUnused(queue);
      return 'noPlace';
    }
    this.#waiters.set(gid, queue.add(audience, gid, sinceMs));
    if (needsList) this.#listCount += 1;
    return 'heldBack';
  }

  #dequeue(waiter: Waiter): void {
    const queue = this.#queueOf(waiter.list.audience.queue);
    this.#waiters.delete(waiter.gid);
    queue.delete(waiter);
    if (waiter.list.size === 0) this.#listCount -= 1;
    this.#forgetIfUnused(queue);
  }

  #leaveThrottle(gid: string): void {
    const audience = this.#throttled.delete(gid);
    if (audience === undefined) return;
    const queue = this.#queues.get(audience.queue);
    if (queue?.listOf(audience) === undefined) return;
    for (const worker of queue.workers.values()) if (worker.free > 0) this.#flushLater(worker);
  }

  #reserve(gid: string, worker: Worker, audience: Audience, sinceMs: number): void {
    const endsAtMs = this.#nowMs() + RESERVATION_MS;
    this.#reservations.set(gid, { worker, audience, sinceMs, endsAtMs });
    worker.reservedCount += 1;
    this.#claims.add(gid, worker, audience, this.#nowMs());
  }

  #release(gid: string): Reservation | undefined {
    const reservation = this.#reservations.get(gid);
    if (reservation === undefined) return undefined;
    this.#reservations.delete(gid);
    reservation.worker.reservedCount -= 1;
    this.#flushLater(reservation.worker);
    return reservation;
  }

  // --------------------------------------------------------------------------------- delivering

  /** The flush is deferred, so that one response carries all the work that a log entry made due. */
  #flushLater(worker: Worker): void {
    if (this.#changed.size === 0) this.#deps.clock.defer(() => this.#flush());
    this.#changed.add(worker);
  }

  #flush(): void {
    const workers = [...this.#changed];
    this.#changed.clear();
    for (const worker of workers) {
      this.#send(worker);
      this.#wakeFor(worker);
    }
  }

  #send(worker: Worker): void {
    if (worker.outbox.size === 0) return;
    if (worker.respond !== undefined && worker.isAuthorized?.() === false) {
      worker.room = 0;
      this.#respond(worker, []);
    }
    const work: WorkItem[] = [];
    const unwanted: Delivery[] = [];
    for (const delivery of worker.outbox) {
      if (work.length >= worker.room || !worker.mayTake(delivery.reservation.audience)) {
        unwanted.push(delivery);
      } else if (worker.respond !== undefined && work.length < WORK_PER_POLL_MAX) {
        if (delivery.mayWrite()) work.push(this.#itemOf(delivery));
        else unwanted.push(delivery);
      }
    }
    worker.room -= work.length;
    if (work.length > 0) this.#respond(worker, work);
    for (const delivery of unwanted) this.#end(delivery, NOT_DELIVERED);
  }

  /** Moves the delivery from its worker's outbox into a response. */
  #itemOf(delivery: Delivery): WorkItem {
    const { request, reservation } = delivery;
    const { kind, workflow: name } = reservation.audience;
    const id = Math.floor(this.#deps.random.next() * Number.MAX_SAFE_INTEGER).toString(36);
    const atMs = this.#nowMs();
    reservation.worker.outbox.delete(delivery);
    delivery.sent = { id, atMs };
    delivery.endsAtMs = atMs + (kind === 'workflow' ? DELIVERY_TIMEOUT_MS : request.timeoutMs);
    const age = request.barrierHints?.['barrier_age'];
    const barrierAgeSeconds = age === undefined ? undefined : Number(age);
    return { id, gid: request.gid, kind, name, barrierAgeSeconds };
  }

  #wakeFor(worker: Worker): void {
    const queue = this.#queues.get(worker.poll.queue);
    if (queue === undefined || queue.waitingCount === 0 || worker.free <= 0) return;
    const gids: string[] = [];
    for (const waiter of queue.waitersFor(worker, (one) => this.isThrottled(one))) {
      this.#dequeue(waiter);
      this.#reserve(waiter.gid, worker, waiter.list.audience, waiter.sinceMs);
      gids.push(waiter.gid);
      if (worker.free <= 0) break;
    }
    for (const gid of gids) this.#deps.wake(gid);
  }

  #respond(worker: Worker, work: readonly WorkItem[]): void {
    const { respond } = worker;
    if (respond === undefined) return;
    worker.respond = undefined;
    worker.seenAtMs = this.#nowMs();
    respond(work);
  }

  #end(delivery: Delivery, outcome: CallOutcome): void {
    const { request, reservation } = delivery;
    if (this.#deliveries.get(request.gid) !== delivery) return;
    this.#deliveries.delete(request.gid);
    if (reservation.worker.outbox.delete(delivery)) this.#flushLater(reservation.worker);
    if (outcome.kind !== 'success') this.#claims.delete(request.gid);
    delivery.done(outcome);
  }

  // ----------------------------------------------------------------------------------- timeouts

  #sweepLater(): void {
    this.#cancelSweep ??= this.#deps.clock.after(SWEEP_MS, () => {
      this.#cancelSweep = undefined;
      const nowMs = this.#nowMs();
      // Expired polls are ended first, so that an item whose delivery was lost is not sent to
      // another poll that is just as old, and whose worker may be dead too.
      for (const queue of [...this.#queues.values()]) this.#sweepWorkers(queue, nowMs);
      for (const [gid, { endsAtMs }] of this.#reservations)
        if (endsAtMs <= nowMs && this.#release(gid)) this.#claims.delete(gid);
      for (const delivery of [...this.#deliveries.values()])
        if (delivery.endsAtMs <= nowMs) this.#end(delivery, outcomeOfTimeout(delivery, nowMs));
      if (this.#slots.count + this.#deliveries.size + this.#reservations.size > 0)
        this.#sweepLater();
    });
  }

  #sweepWorkers(queue: WorkQueue, nowMs: number): void {
    for (const [key, worker] of queue.workers) {
      this.#claims.expire(worker, nowMs);
      worker.load.adjust(nowMs);
      if (queue.waitingCount > 0 && worker.load.claims.size > 0) this.#flushLater(worker);
      if (worker.respond !== undefined) {
        if (worker.pollEndsAtMs > nowMs) continue;
        this.#respond(worker, []);
        // An idle worker may have died during its poll, so only its next poll gets work.
        worker.room = 0;
      } else if (nowMs - worker.seenAtMs >= NEXT_POLL_MS) worker.room = 0;
      if (worker.room === 0 && worker.outbox.size > 0) this.#flushLater(worker);
      if (nowMs - worker.seenAtMs < WORKER_FORGOTTEN_MS) continue;
      queue.workers.delete(key);
      this.#claims.expire(worker, Number.POSITIVE_INFINITY);
      this.#slots.replace(worker.token, worker.poll, undefined);
    }
    this.#forgetIfUnused(queue);
  }
}
