// Long-polls a queue for one kind of work, until it is closed.
//
// Invariants
//   WP1. No error ends the loop, and no poll is awaited for longer than its timeout.
//   WP2. A poll asks for no more than the consumer has room for, counting the work that has
//        arrived and has not begun.
//   WP3. After `close`, no work begins. What a poll still returns is given back.

import { setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import type { Context } from '../context.ts';
import { AttemptError } from '../coordinator/failover.ts';
import { outsideAttempt } from '../core/attempt.ts';
import { messageOf, OngoingError } from '../core/errors.ts';
import { ConnectionLog } from './connection-log.ts';
import {
  ANSWERS_MAX,
  type Answer,
  type Poll,
  type QueueWire,
  type Reply,
  type WorkItem,
} from './wire.ts';

const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 5_000;
/** How often a full worker says that it is alive. */
const HEARTBEAT_MS = 3_000;
/** After `count` empty responses in a row that took less than `ms`, each poll waits. */
const SPIN = { count: 3, ms: 50, pauseMs: 250 };
const LEAVE_TIMEOUT_MS = 1_000;
const ROOM_MAX = 10_000;
const LABEL_HOST_CHARS_MAX = 70;
const DETAIL_CHARS_MAX = 1_024;

/** What a poller asks for, and hands its work to. */
export interface Consumer {
  readonly kind: 'workflows' | 'check-backs';
  /** Of the workflows, or of the barriers. */
  readonly names: readonly string[];
  /** May change `names`. If it rejects, so does the poll. */
  beforePoll?(): Promise<void>;
  /** How many more items it can take now. */
  room(): number;
  /** Takes its room before it yields. An OngoingError answers `busy`, and undefined nothing. */
  serve(item: WorkItem): Promise<Reply | undefined>;
}

export interface PollerDeps {
  readonly context: Pick<Context, 'clock' | 'random' | 'newRunId'>;
  readonly wire: QueueWire;
  readonly log: (message: string) => void;
}

export class Poller {
  readonly #deps: PollerDeps;
  readonly #consumer: Consumer;
  readonly #identity: Pick<Poll, 'worker' | 'label'>;
  readonly #log: ConnectionLog;
  readonly #halted = new AbortController();
  /** Aborts only the polls, so that answers still go out during a shutdown. */
  readonly #polling = new AbortController();
  /** The items that are being served, and the answers that are being sent. */
  readonly #pending = new Set<Promise<unknown>>();
  readonly #answers: Answer[] = [];
  readonly #ended: Promise<void>;
  #closed: Promise<void> | undefined;
  #isOpen = true;
  #seq = 0;
  #failureCount = 0;
  #spinCount = 0;
  #sleeping: { readonly untilRoom: boolean; readonly wake: () => void } | undefined;

  constructor(deps: PollerDeps, consumer: Consumer) {
    const { clock, newRunId } = deps.context;
    const { kind } = consumer;
    const host = `${hostname().slice(0, LABEL_HOST_CHARS_MAX)}:${process.pid}`;
    this.#deps = deps;
    this.#consumer = consumer;
    this.#identity = { worker: newRunId(), label: kind === 'workflows' ? host : `${host} ${kind}` };
    this.#log = new ConnectionLog(`the queue ${deps.wire.queue} for ${kind}`, clock, deps.log);
    setMaxListeners(0, this.#halted.signal);
    // The loop outlives the handler or the test function that has created the worker.
    const run = (): Promise<void> => outsideAttempt(() => this.#run());
    this.#ended = clock.detached?.(run) ?? run();
  }

  /** Call it when the consumer may have got room. */
  roomChanged(): void {
    if (this.#sleeping?.untilRoom === true && this.#room() > 0) this.#sleeping.wake();
  }

  /** Leaves the queue, and resolves when the work that has begun has its answers. */
  close(): Promise<void> {
    this.#closed ??= this.#leave();
    return this.#closed;
  }

  /** Sends nothing more, as after a crash. */
  halt(): void {
    this.#stop();
    this.#polling.abort();
    this.#halted.abort();
  }

  #stop(): void {
    this.#isOpen = false;
    this.#sleeping?.wake();
  }

  async #leave(): Promise<void> {
    const { context, wire } = this.#deps;
    this.#stop();
    const cancel = context.clock.after(LEAVE_TIMEOUT_MS, () => this.#polling.abort(), 'poll');
    const leaving = { ...this.#nextPoll(0), leaving: true } as const;
    await Promise.allSettled([wire.poll(leaving, this.#polling.signal), this.#ended]);
    cancel();
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  async #run(): Promise<void> {
    // The worker's constructor ends first.
    let work = await Promise.resolve<readonly WorkItem[]>([]);
    while (this.#isOpen) {
      const room = this.#room() - work.length;
      // The next poll is on its way while this work begins.
      const next = room > 0 ? this.#poll(room) : undefined;
      for (const item of work) this.#begin(item);
      work = await (next ?? this.#pollWhenFull());
    }
    for (const item of work) this.#answer(item, { outcome: 'busy', detail: 'shutting down' });
  }

  async #pollWhenFull(): Promise<readonly WorkItem[]> {
    if (this.#room() <= 0) await this.#sleep(HEARTBEAT_MS, true);
    return this.#isOpen ? await this.#poll(Math.max(0, this.#room())) : [];
  }

  /** Never rejects (WP1). */
  async #poll(room: number): Promise<readonly WorkItem[]> {
    const { context, wire } = this.#deps;
    const sentMs = context.clock.nowMs();
    let work: readonly WorkItem[];
    try {
      if (this.#consumer.beforePoll) await this.#consumer.beforePoll();
      if (!this.#isOpen) return [];
      work = await wire.poll(this.#nextPoll(room), this.#polling.signal);
    } catch (error) {
      if (this.#isOpen) this.#log.failed(error);
      await this.#sleep(this.#backoffMs(error));
      return [];
    }
    this.#failureCount = 0;
    this.#log.succeeded();
    const isHasty = room > 0 && work.length === 0 && context.clock.nowMs() - sentMs < SPIN.ms;
    this.#spinCount = isHasty ? this.#spinCount + 1 : 0;
    if (this.#spinCount >= SPIN.count) await this.#sleep(SPIN.pauseMs);
    return work;
  }

  #nextPoll(room: number): Poll {
    const { worker, label } = this.#identity;
    const { kind, names } = this.#consumer;
    const [workflows, barriers] = kind === 'workflows' ? [names, []] : [[], names];
    this.#seq += 1;
    return { worker, label, seq: this.#seq, workflows, barriers, room };
  }

  #room(): number {
    return Math.min(ROOM_MAX, Math.ceil(this.#consumer.room()));
  }

  /** Exponential, with equal jitter, so that workers do not reconnect in lockstep. */
  #backoffMs(error: unknown): number {
    const fullMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** this.#failureCount);
    this.#failureCount += 1;
    const askedMs = error instanceof AttemptError ? error.retryAfterMs : 0;
    const jitteredMs = (fullMs * (1 + this.#deps.context.random())) / 2;
    return Math.min(BACKOFF_MS_MAX, askedMs + jitteredMs);
  }

  #sleep(delayMs: number, untilRoom = false): Promise<void> {
    if (!this.#isOpen) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleeping = undefined;
        resolve();
      };
      const cancel = this.#deps.context.clock.after(delayMs, wake, 'idle');
      this.#sleeping = { untilRoom, wake };
    });
  }

  #begin(item: WorkItem): void {
    const served = this.#consumer.serve(item).catch(replyToError);
    this.#track(
      served.then((reply) => {
        if (reply !== undefined) this.#answer(item, reply);
        this.roomChanged();
      }),
    );
  }

  /** The answers of one turn of the event loop share a request. */
  #answer({ id, gid }: WorkItem, reply: Reply): void {
    if (this.#answers.push({ id, gid, ...reply }) === 1) this.#track(this.#sendAnswers());
  }

  async #sendAnswers(): Promise<void> {
    await Promise.resolve();
    const sent: Promise<void>[] = [];
    while (this.#answers.length > 0)
      sent.push(this.#deps.wire.answer(this.#answers.splice(0, ANSWERS_MAX), this.#halted.signal));
    // The cluster delivers again what has no answer, and the polls report its failures.
    await Promise.allSettled(sent);
  }

  #track(work: Promise<void>): void {
    const tracked = work.finally(() => this.#pending.delete(tracked));
    this.#pending.add(tracked);
  }
}

function replyToError(error: unknown): Reply {
  const outcome = error instanceof OngoingError ? 'busy' : 'error';
  return { outcome, detail: messageOf(error).slice(0, DETAIL_CHARS_MAX) };
}
