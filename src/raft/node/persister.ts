// The only writer of the Raft log, with group commit. The Raft core emits persist effects: each has
// something to write, and messages that may be sent only after it is durable (Raft paper Fig. 2:
// "updated on stable storage before responding").
//
// Invariants: writes are reported in the order of their effects. A message of an effect is sent
// only after the write of that effect. A barrier (an exclusive operation on the log) runs while
// nothing is being written, after everything that was queued before it and before everything that
// was queued after it.

import { asError } from '../../base/errors.ts';
import type { Clock, Fatal } from '../../base/ports.ts';
import type { Entry, HardState, LogIndex, Message, PersistEffect } from '../core/index.ts';
import { encodeEntry } from './entry-codec.ts';
import type { LogBatch, LogStorage } from './ports.ts';
import type { RaftObserver } from './status.ts';

interface QueuedEffect {
  readonly kind: 'effect';
  readonly effect: PersistEffect;
  readonly bytes: number;
}
interface QueuedBarrier {
  readonly kind: 'barrier';
  readonly run: () => Promise<void>;
  readonly done: () => void;
}
type QueueItem = QueuedEffect | QueuedBarrier;

export interface PersisterDeps {
  readonly log: LogStorage;
  readonly clock: Clock;
  readonly fatal: Fatal;
  readonly observer: RaftObserver;
  /** Sends the messages that waited for a write. */
  readonly sendAfterPersist: (messages: readonly Message[]) => void;
  /** These effects are on disk, and their messages have been sent. */
  readonly persisted: (writeIds: readonly number[]) => void;
  readonly bytesMax: number;
}

export class Persister {
  readonly #deps: PersisterDeps;
  #queue: QueueItem[] = [];
  #queuedBytes = 0;
  #busy = false;
  #busySinceMs = 0;
  #stopped = false;
  #totalBytes = 0;
  #onIdle: (() => void) | undefined;

  constructor(deps: PersisterDeps) {
    this.#deps = deps;
  }

  get busy(): boolean {
    return this.#busy;
  }

  /** How long the write in progress has taken so far; 0 if there is none. */
  get pendingMs(): number {
    return this.#busy ? this.#deps.clock.monotonicMs() - this.#busySinceMs : 0;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** The running total of queued entry bytes. A difference measures the log's growth. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Queues an effect. It waits for `startWriting`, so effects queued together share one write. */
  enqueue(effect: PersistEffect): void {
    let bytes = 0;
    for (const entry of effect.entries) bytes += encodeEntry(entry).length;
    this.#queue.push({ kind: 'effect', effect, bytes });
    this.#queuedBytes += bytes;
    this.#totalBytes += bytes;
  }

  /** Queues an exclusive operation on the log. A rejection is fatal; `done` runs after success. */
  barrier(run: () => Promise<void>, done: () => void): void {
    this.#queue.push({ kind: 'barrier', run, done });
  }

  startWriting(): void {
    if (this.#busy || this.#stopped) return;
    const head = this.#queue[0];
    if (head === undefined) return;
    this.#busy = true;
    this.#busySinceMs = this.#deps.clock.monotonicMs();
    if (head.kind === 'barrier') {
      this.#queue.shift();
      this.#runBarrier(head);
    } else {
      this.#write(this.#takeEffects());
    }
  }

  /** Starts nothing more; `idle` runs once no write is in flight, perhaps at once. */
  stop(idle: () => void): void {
    this.#stopped = true;
    if (this.#busy) this.#onIdle = idle;
    else idle();
  }

  #takeEffects(): readonly PersistEffect[] {
    const taken: PersistEffect[] = [];
    let bytes = 0;
    for (const item of this.#queue) {
      if (item.kind === 'barrier') break;
      if (taken.length > 0 && bytes + item.bytes > this.#deps.bytesMax) break;
      taken.push(item.effect);
      bytes += item.bytes;
    }
    this.#queue = this.#queue.slice(taken.length);
    this.#queuedBytes -= bytes;
    return taken;
  }

  #write(effects: readonly PersistEffect[]): void {
    const { log, fatal, observer } = this.#deps;
    let batch: LogBatch;
    try {
      batch = mergePersists(effects);
    } catch (cause) {
      this.#stopped = true;
      fatal(asError(cause), { writeIds: effects.map((effect) => effect.writeId) });
      return;
    }
    // An empty effect only delays its messages until earlier writes are durable, as they now are.
    if (isEmpty(batch)) {
      this.#complete(effects);
      return;
    }
    log.append(batch, () => {
      let bytes = 0;
      for (const entry of batch.entries) bytes += encodeEntry(entry).length;
      observer.persisted({
        effects: effects.length,
        entries: batch.entries.length,
        bytes,
        durationMs: this.pendingMs,
      });
      this.#complete(effects);
    });
  }

  #complete(effects: readonly PersistEffect[]): void {
    this.#finish(() => {
      for (const effect of effects) this.#deps.sendAfterPersist(effect.sendAfterPersist);
      this.#deps.persisted(effects.map((effect) => effect.writeId));
    });
  }

  #runBarrier(item: QueuedBarrier): void {
    item.run().then(
      () => this.#finish(item.done),
      (cause: unknown) => {
        this.#stopped = true;
        this.#deps.fatal(asError(cause), { during: 'an operation on the log' });
      },
    );
  }

  #finish(report: () => void): void {
    this.#busy = false;
    if (this.#stopped) {
      this.#onIdle?.();
      return;
    }
    report();
    this.startWriting();
  }
}

function isEmpty(batch: LogBatch): boolean {
  const { entries, hardState, recovered, truncateFrom } = batch;
  return (
    entries.length === 0 && hardState === undefined && truncateFrom === undefined && !recovered
  );
}

// ------------------------------------------------------------------------------------------------
// Merges the queued effects into one write.
//
// Invariant: the log ends up as if they were written one by one, so they can be reported together
// (src/raft/DESIGN.md). Entries that a later effect truncates are never written, nor
// is a truncation of only such entries.

/** @throws when the effects leave a gap between entries: a broken invariant of the core. */
export function mergePersists(effects: readonly PersistEffect[]): LogBatch {
  let hardState: HardState | undefined;
  let truncateFrom: LogIndex | undefined;
  let entries: Entry[] = [];
  let recovered = false;
  for (const effect of effects) {
    hardState = effect.hardState ?? hardState;
    recovered ||= effect.recovered;
    if (effect.truncateFrom !== undefined) {
      const at = effect.truncateFrom;
      const base = entries[0]?.index ?? truncateFrom;
      entries = entries.filter((entry) => entry.index < at);
      // Everything above `base` is only in this batch, so nothing on disk is truncated.
      if (base === undefined || at < base) truncateFrom = at;
    }
    for (const entry of effect.entries) {
      const expected = (entries.at(-1)?.index ?? entry.index - 1) + 1;
      const first = entries.length === 0 && truncateFrom !== undefined ? truncateFrom : expected;
      if (entry.index !== first) {
        throw new Error(`entry ${entry.index} was to be persisted where ${first} belongs`);
      }
      entries.push(entry);
    }
  }
  return { hardState, truncateFrom, entries, recovered };
}
