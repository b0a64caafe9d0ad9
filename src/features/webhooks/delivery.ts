// The leader's work for one webhook: it sends the events that are due, and records the results in
// batches.
//
// Invariants
//   WD1. Only committed events are sent, and an event stays in the outbox until its result is
//        committed. So the next leader sends whatever may not have arrived.
//   WD2. A receiver that keeps failing gets one request at a time. The events that wait meanwhile
//        use up no attempts.
//   WD3. Nothing is sent while the hook is paused, or before the time given by Retry-After.
//   WD4. No event of a restarted workflow is sent with the outcome `none`, however old the event is.

import { backoffMs } from '../../base/backoff.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { Admin } from '../../engine/operations/index.ts';
import { type ReadableState, rememberedIn, tombstoneIn } from '../../engine/state/index.ts';
import { successorGidOf } from '../../engine/transaction/index.ts';
import type { Rejection } from '../../server/egress/signed-poster.ts';
import {
  type DeliveryResult,
  EVENTS_PER_COMMAND_MAX,
  recordDeliveries,
  recordGoneReceiver,
} from './commands.ts';
import { DEAD_QUEUE, NEW_QUEUE, Outbox, type StatusEvent, type Webhook } from './outbox.ts';
import { type InFlightEvent, QueueReader } from './queue-reader.ts';

/** The sender for the URL of one hook. */
export interface WebhookReceiver {
  /**
   * One attempt. `done` runs once and never synchronously, with the reason if the event was not
   * delivered.
   */
  send(
    hook: Webhook,
    event: StatusEvent,
    done: (reason: string | undefined, rejection?: Rejection) => void,
  ): void;
  close(): void;
}

export interface DeliveryDeps {
  readonly clock: Pick<Clock, 'after' | 'defer' | 'monotonicMs'>;
  /** Cluster time: the clock of the timestamps in log entries. */
  readonly nowMs: () => number;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Reports a fatal error, such as state that cannot be read. */
  readonly fail: (error: unknown) => void;
}

const RECORD_DELAY_MS = 50;
/** Limits the uncommitted results, because the next leader would send those events again. */
const UNRECORDED_MAX = 4 * EVENTS_PER_COMMAND_MAX;
/**
 * After this many failures in a row, the receiver counts as failing. It then gets only probes: one
 * request at a time, with backoff.
 */
const FAILURES_MAX = 10;
const PROBE_MS_MIN = 250;
const PROBE_MS_MAX = 10_000;
/** Cluster time can jump ahead, so due times are checked at least this often. */
const SLEEP_MS_MAX = 60_000;
const WARN_EVERY_MS = 60_000;
const GONE = 410;

/** The command that restarts a workflow notes that in its tombstone (WD4). */
function withRestart(state: ReadableState, event: StatusEvent): StatusEvent {
  const { gid, outcome } = event;
  return outcome === 'none' && rememberedIn(tombstoneIn(state, gid))?.isRestarted
    ? { ...event, outcome: 'unknown', restartedAs: successorGidOf(gid) }
    : event;
}

/** The leader's delivery loop for one webhook. */
export class Delivery {
  /**
   * Replaced when the webhook is edited. If it is resumed, or gets another URL or concurrency, a
   * new `Delivery` is created instead.
   */
  hook: Webhook;
  readonly #deps: DeliveryDeps;
  readonly #receiver: WebhookReceiver;
  readonly #new = new QueueReader(NEW_QUEUE);
  readonly #retries: QueueReader[] = [];
  readonly #results: DeliveryResult[] = [];
  #inflightCount = 0;
  #retryingCount = 0;
  #failureCount: number;
  #probeCount = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #notBeforeMs: number;
  /** The result of the last 410. Nothing is sent until it is recorded, which pauses the hook. */
  #gone: DeliveryResult | undefined;
  #isWoken = false;
  #isStopped = false;
  #cancelSleep: Cancel | undefined;
  /** The timer stays set until the results are recorded. */
  #cancelRecord: Cancel | undefined;
  #warned: { readonly atMs: number; readonly dead: number; readonly dropped: number };

  constructor(deps: DeliveryDeps, hook: Webhook, receiver: WebhookReceiver) {
    this.hook = hook;
    this.#deps = deps;
    this.#receiver = receiver;
    const outbox = new Outbox(deps.admin.state, hook.id);
    this.#failureCount = outbox.report.isFailing ? FAILURES_MAX : 0;
    this.#notBeforeMs = outbox.report.notBeforeMs ?? 0;
    this.#warned = {
      atMs: Number.NEGATIVE_INFINITY,
      dead: outbox.bounds(DEAD_QUEUE).last,
      dropped: outbox.dropped.count,
    };
  }

  /**
   * There may be something to send. The work is deferred, so that clients get their responses
   * first.
   */
  wake(): void {
    if (this.#isWoken || this.#isStopped) return;
    this.#isWoken = true;
    this.#deps.clock.defer(() => {
      this.#isWoken = false;
      try {
        if (!this.#isStopped) this.#work();
      } catch (error) {
        this.#deps.fail(error);
      }
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelSleep?.();
    this.#cancelRecord?.();
    this.#receiver.close();
  }

  get #isFailing(): boolean {
    return this.#failureCount >= FAILURES_MAX;
  }

  get #hasCapacity(): boolean {
    if (this.hook.paused !== undefined || this.#gone !== undefined) return false;
    const inflightMax = this.#isFailing ? 1 : this.hook.inflightMax;
    return this.#inflightCount < inflightMax && this.#results.length < UNRECORDED_MAX;
  }

  #work(): void {
    const { admin, clock, nowMs } = this.#deps;
    const outbox = new Outbox(admin.state, this.hook.id);
    for (let queue = NEW_QUEUE + 1 + this.#retries.length; queue < outbox.queueCount; queue += 1)
      this.#retries.push(new QueueReader(queue, this.hook.restartedMs));
    const warnMs = this.#warnOfLosses(outbox);
    const probeBackoffMs = backoffMs(this.#probeCount, PROBE_MS_MIN, PROBE_MS_MAX);
    const probeMs = this.#isFailing ? this.#failedAtMs + probeBackoffMs - clock.monotonicMs() : 0;
    const remainingMs = Math.max(probeMs, this.#notBeforeMs - nowMs());
    const sleepMs = Math.min(
      warnMs,
      remainingMs > 0 ? remainingMs : this.#sendDue(outbox, nowMs()),
    );
    this.#cancelSleep?.();
    this.#cancelSleep = Number.isFinite(sleepMs)
      ? clock.after(Math.min(Math.max(1, sleepMs), SLEEP_MS_MAX), () => this.wake())
      : undefined;
  }

  /** Returns how soon more can be sent if nothing happens meanwhile. */
  #sendDue(outbox: Outbox, nowMs: number): number {
    while (this.#hasCapacity) {
      const readers = this.#readersByPriority();
      // Every other probe sends the newest event, because the oldest may be the very ones that the
      // receiver rejects.
      const triesNewest = this.#isFailing && this.#probeCount % 2 === 0;
      let next = triesNewest ? this.#new.takeNewest(outbox) : undefined;
      for (const reader of readers) next ??= reader.take(outbox, nowMs);
      if (next === undefined) return Math.min(...readers.map((one) => one.dueMs(outbox))) - nowMs;
      this.#send(next);
    }
    return Number.POSITIVE_INFINITY;
  }

  /**
   * Retries go first, but use only half of `inflightMax`, because each may hang until its timeout.
   */
  #readersByPriority(): readonly QueueReader[] {
    if (this.#isFailing) return [this.#new, ...this.#retries];
    return 2 * this.#retryingCount < this.hook.inflightMax
      ? [...this.#retries, this.#new]
      : [this.#new];
  }

  #send({ queue, number, event }: InFlightEvent): void {
    const retryCount = queue === NEW_QUEUE ? 0 : 1;
    this.#inflightCount += 1;
    this.#retryingCount += retryCount;
    if (this.#isFailing) this.#probeCount += 1;
    this.#receiver.send(
      this.hook,
      withRestart(this.#deps.admin.state, event),
      (reason, rejection) => {
        if (this.#isStopped) return;
        this.#inflightCount -= 1;
        this.#retryingCount -= retryCount;
        const result: DeliveryResult =
          reason === undefined ? [queue, number] : [queue, number, reason];
        this.#results.push(result);
        if (rejection !== undefined) this.#applyRejection(rejection, result);
        this.#trackReceiverHealth(reason);
        this.#recordSoon();
        this.wake();
      },
    );
  }

  #applyRejection({ status, retryAfterMs }: Rejection, result: DeliveryResult): void {
    const { logger, nowMs } = this.#deps;
    if (retryAfterMs > 0)
      this.#notBeforeMs = Math.max(this.#notBeforeMs, Math.ceil(nowMs() + retryAfterMs));
    if (status !== GONE) return;
    if (this.#gone === undefined && this.hook.paused === undefined)
      logger.warn(
        { hook: this.hook.name, status },
        'the receiver of a webhook says that it is gone',
      );
    this.#gone = result;
  }

  #trackReceiverHealth(reason: string | undefined): void {
    const { logger, clock } = this.#deps;
    const hook = this.hook.name;
    if (reason === undefined) {
      if (this.#probeCount > 1) logger.info({ hook }, 'a webhook accepts events again');
      this.#failureCount = 0;
      this.#probeCount = 0;
      return;
    }
    this.#failureCount += 1;
    this.#failedAtMs = clock.monotonicMs();
    if (this.#probeCount === 1)
      logger.warn({ hook, reason }, 'a webhook keeps failing, so its events wait');
  }

  #recordSoon(): void {
    if (this.#results.length === 0) return;
    const delayMs = this.#results.length < EVENTS_PER_COMMAND_MAX ? RECORD_DELAY_MS : 0;
    this.#cancelRecord ??= this.#deps.clock.after(delayMs, () => this.#record());
  }

  #record(): void {
    const { admin, clock, nowMs, fail } = this.#deps;
    const { id, name, restartedMs } = this.hook;
    const readers = [this.#new, ...this.#retries];
    // Closing an event lets its queue's `first` move past it before the result is committed. That
    // skips no event, because a batch that fails is proposed again at the start of the next one.
    const results = this.#results.slice(0, EVENTS_PER_COMMAND_MAX);
    for (const [queue, number] of results) readers[queue - NEW_QUEUE]?.close(number);
    const firsts = readers.map(({ queue, first }) => [queue, first] as const);
    const progress = {
      id,
      name,
      results,
      firsts,
      isFailing: this.#isFailing,
      restartedMs,
      notBeforeMs: this.#notBeforeMs > nowMs() ? this.#notBeforeMs : undefined,
    };
    const command = this.#gone === undefined ? recordDeliveries : recordGoneReceiver;
    admin.propose(command, progress, { actor: CLUSTER_ACTOR }).then((outcome) => {
      if (this.#isStopped) return;
      if (outcome.kind !== 'done') {
        this.#cancelRecord = clock.after(10 * RECORD_DELAY_MS, () => this.#record());
        return;
      }
      this.#results.splice(0, results.length);
      if (this.#gone !== undefined && results.includes(this.#gone)) this.#gone = undefined;
      this.#cancelRecord = undefined;
      this.#recordSoon();
      this.wake();
    }, fail);
  }

  /**
   * Logs new dead letters and dropped events. Returns the time until a postponed warning is due.
   */
  #warnOfLosses(outbox: Outbox): number {
    const { logger, clock } = this.#deps;
    const [dead, dropped, before] = [
      outbox.bounds(DEAD_QUEUE).last,
      outbox.dropped.count,
      this.#warned,
    ];
    if (dead === before.dead && dropped === before.dropped) return Number.POSITIVE_INFINITY;
    const atMs = clock.monotonicMs();
    const remainingMs = before.atMs + WARN_EVERY_MS - atMs;
    if (remainingMs > 0) return remainingMs;
    this.#warned = { atMs, dead, dropped };
    const hook = this.hook.name;
    if (dead > before.dead)
      logger.warn({ hook, count: dead - before.dead }, 'events have become dead letters');
    if (dropped > before.dropped)
      logger.warn(
        { hook, count: dropped - before.dropped },
        'a webhook is full, so events were dropped',
      );
    return Number.POSITIVE_INFINITY;
  }
}
