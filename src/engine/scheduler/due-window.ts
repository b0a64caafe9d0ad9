// The scheduler's timer queue: a bounded in-memory window, about a minute long, over the due index
// (the stored index of unfinished transactions by due time). It uses one timer. A refill reads the
// next page of the index. A transaction is *driven* while the scheduler has it loaded and works on
// it.
//
// Invariants
//   DU1. No unfinished transaction is forgotten. It is loaded, or has an entry here, or a refill
//        finds it by reading the due index from `horizonMs` on. So an entry may be left out only if
//        the refill will find it in time: its due time in the index is at or after the horizon,
//        outside the range that is being read now, at or after the time of the next read, and at or
//        before the wake-up time.
//   DU2. When there are too many entries, the latest are dropped. The horizon then moves back to
//        the earliest due time among them, so that the refill finds them again. An eviction takes
//        longer the more entries there are, so a tenth of them is dropped at once. The index is
//        read again when the first transaction that is not here is due, whether it was dropped or
//        had not been read yet.
//   DU3. Transactions that are being driven have a separate heap, whose entries are never dropped,
//        because nothing else would wake them. There are only as many as may be driven at once.
//   DU4. Transactions that are held back, because their target service cannot take a call now, also
//        have a separate heap, and the scheduler's throttle limits their number. They take no
//        capacity from the others, and a refill skips them although they are overdue.

import type { Cancel, Clock } from '../../base/ports.ts';
import type { SchedulerConfig } from './config.ts';
import { DueHeap, type HeapEntry } from './due-heap.ts';
import type { DueEntry, Page } from './ports.ts';

/**
 * Cluster time (the timestamp in log entries) may run a little faster than the local clock, so the
 * timer is never set for longer than this.
 */
const SLEEP_MS_MAX = 1000;
/** After entries were dropped, at least this long passes before the index is read again. */
const REREAD_MS_MIN = 5000;

export interface DueWindowDeps {
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly readDue: (
    range: { readonly fromMs: number; readonly toMs: number },
    after: string | undefined,
    limit: number,
  ) => Promise<Page<DueEntry>>;
  /** True if the transaction is being driven or queued, so that a refill skips it. */
  readonly isKnown: (gid: string) => boolean;
  /** `dueMs` is the due time in the index, if it is known. */
  readonly onDue: (gid: string, dueMs: number | undefined) => void;
  /** Called after a batch of `onDue`. */
  readonly onDueEnd: () => void;
  readonly onError: (error: unknown) => void;
}

/** The scheduler's timer queue: the transactions due soon, paged in from the stored due index. */
export class DueWindow {
  readonly #deps: DueWindowDeps;
  readonly #config: SchedulerConfig;
  /** The transactions that are being driven. */
  readonly #driven = new DueHeap();
  /** The idle transactions, which only wait. */
  readonly #idle = new DueHeap();
  readonly #throttled = new DueHeap();
  #open = false;
  #hasRefilled = false;
  /** The horizon: all transactions that are due before this time are in memory. */
  #horizonMs = 0;
  #cursor: string | undefined;
  /** The upper end of the read in progress. */
  #readingToMs = Number.NEGATIVE_INFINITY;
  /**
   * After entries were dropped, the index is not read before this time. Everything that is due
   * earlier is in memory.
   */
  #rereadAtMs: number | undefined;
  /**
   * Changes when entries are dropped or the window is closed. A read that was begun before that is
   * ignored.
   */
  #readId = 0;
  #cancelTimer: Cancel | undefined;
  #armedForMs = Number.POSITIVE_INFINITY;

  constructor(deps: DueWindowDeps, config: SchedulerConfig) {
    this.#deps = deps;
    this.#config = config;
  }

  /** The number of idle transactions. */
  get idleCount(): number {
    return this.#idle.size;
  }

  get size(): number {
    return this.#driven.size + this.#idle.size;
  }

  /** Whether the window is nearly full: it has at least as many entries as an eviction leaves. */
  get isNearlyFull(): boolean {
    return this.#idle.size >= this.#sizeAfterEviction;
  }

  get #sizeAfterEviction(): number {
    return Math.ceil(this.#config.dueEntriesMax * 0.9);
  }

  /** Whether the window has loaded entries from the index since it was opened. */
  get hasRefilled(): boolean {
    return this.#hasRefilled;
  }

  get horizonMs(): number {
    return this.#horizonMs;
  }

  /** The earliest wake-up time in the window. */
  get nextWakeMs(): number {
    return this.#first()?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the transaction's wake-up time, if it is in the window. */
  wakeAtMs(gid: string): number | undefined {
    return this.#get(gid)?.atMs;
  }

  /** Starts empty. The caller itself must process everything that is due before `horizonMs`. */
  open(horizonMs: number): void {
    this.close();
    this.#open = true;
    this.#hasRefilled = false;
    this.#horizonMs = horizonMs;
    this.#arm();
  }

  close(): void {
    this.#open = false;
    this.#readId += 1;
    this.#driven.clear();
    this.#idle.clear();
    this.#throttled.clear();
    this.#cursor = undefined;
    this.#readingToMs = Number.NEGATIVE_INFINITY;
    this.#rereadAtMs = undefined;
    this.#disarm();
  }

  /** Sets the wake-up time of a transaction that is being driven. */
  wake(gid: string, atMs: number): void {
    this.#idle.delete(gid);
    if (this.#driven.get(gid)?.atMs !== atMs) {
      this.#driven.set({ gid, atMs, dueMs: undefined });
      this.#arm();
    }
  }

  /**
   * Schedules a transaction that is no longer being driven. `atMs` is its wake-up time, and `dueMs`
   * its time in the due index. Without `atMs`, only a command wakes it.
   */
  sleep(gid: string, atMs: number | undefined, dueMs: number | undefined): void {
    this.#driven.delete(gid);
    this.#throttled.delete(gid);
    if (
      atMs === undefined ||
      (dueMs !== undefined && atMs >= dueMs && this.#willRefillFind(dueMs))
    ) {
      this.#idle.delete(gid);
      return;
    }
    const before = this.#idle.get(gid);
    if (before === undefined || before.atMs !== atMs || before.dueMs !== dueMs) {
      this.#idle.set({ gid, atMs, dueMs });
      this.#evictIfFull();
      this.#arm();
    }
  }

  /**
   * Tracks a transaction that is unloaded until its target service can take its call (DU4). `atMs`
   * is its timeout, or the time of another of its calls.
   */
  markThrottled(gid: string, atMs = Number.POSITIVE_INFINITY): void {
    this.forget(gid);
    this.#throttled.set({ gid, atMs, dueMs: undefined });
    this.#arm();
  }

  forget(gid: string): void {
    if (this.#throttled.size > 0) this.#throttled.delete(gid);
    this.#driven.delete(gid);
    this.#idle.delete(gid);
  }

  #get(gid: string): HeapEntry | undefined {
    return this.#driven.get(gid) ?? this.#idle.get(gid) ?? this.#throttled.get(gid);
  }

  #first(): HeapEntry | undefined {
    return earlier(earlier(this.#driven.first(), this.#idle.first()), this.#throttled.first());
  }

  /** Whether a later refill will find an entry with this due time. */
  #willRefillFind(dueMs: number): boolean {
    // Of the transactions that are due exactly at the horizon, some may have been read already.
    const passedMs = this.#cursor === undefined ? this.#horizonMs - 1 : this.#horizonMs;
    return dueMs > passedMs && dueMs >= this.#readingToMs && dueMs >= (this.#rereadAtMs ?? 0);
  }

  #evictIfFull(): void {
    if (this.#idle.size <= this.#config.dueEntriesMax) {
      return;
    }
    const dropped = this.#idle.keepEarliest(this.#sizeAfterEviction);
    let lowestMs = this.#horizonMs;
    let firstAtMs = Number.POSITIVE_INFINITY;
    for (const entry of dropped) {
      if (entry.dueMs === undefined) {
        // The index does not have the entry, so it must stay.
        this.#idle.set(entry);
      } else {
        lowestMs = Math.min(lowestMs, entry.dueMs);
        firstAtMs = Math.min(firstAtMs, entry.atMs);
      }
    }
    if (firstAtMs !== Number.POSITIVE_INFINITY) {
      // An earlier reread time is kept, or repeated evictions could postpone the read forever.
      const soonestMs = this.#deps.nowMs() + REREAD_MS_MIN;
      const nextMs = Math.max(soonestMs, Math.min(firstAtMs, this.#horizonMs));
      this.#rereadAtMs = Math.min(nextMs, this.#rereadAtMs ?? nextMs);
      this.#horizonMs = lowestMs;
      this.#cursor = undefined;
      this.#readId += 1;
      this.#readingToMs = Number.NEGATIVE_INFINITY;
    }
  }

  #arm(): void {
    if (!this.#open) {
      return;
    }
    const nowMs = this.#deps.nowMs();
    const firstMs = this.#first()?.atMs ?? Number.POSITIVE_INFINITY;
    const atMs = Math.min(firstMs, nowMs + SLEEP_MS_MAX);
    if (this.#cancelTimer !== undefined && this.#armedForMs <= atMs) {
      return;
    }
    this.#disarm();
    this.#armedForMs = atMs;
    this.#cancelTimer = this.#deps.clock.after(Math.max(0, atMs - nowMs), () => {
      this.#cancelTimer = undefined;
      this.#onTimer();
    });
  }

  #disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#armedForMs = Number.POSITIVE_INFINITY;
  }

  #onTimer(): void {
    const nowMs = this.#deps.nowMs();
    for (let count = 0; count < this.#config.pageSize; count += 1) {
      const first = this.#first();
      if (first === undefined || first.atMs > nowMs) {
        break;
      }
      this.forget(first.gid);
      this.#deps.onDue(first.gid, first.dueMs);
    }
    this.#deps.onDueEnd();
    this.#refill();
    this.#arm();
  }

  #refill(): void {
    const nowMs = this.#deps.nowMs();
    const behind = this.#horizonMs < nowMs + this.#config.dueHorizonMs / 2;
    const capacity = this.#config.dueEntriesMax - this.#idle.size;
    const reading = this.#readingToMs !== Number.NEGATIVE_INFINITY;
    if (!this.#open || !behind || capacity <= 0 || reading || nowMs < (this.#rereadAtMs ?? 0)) {
      return;
    }
    this.#rereadAtMs = undefined;
    const toMs = nowMs + this.#config.dueHorizonMs;
    const readId = this.#readId;
    this.#readingToMs = toMs;
    const range = { fromMs: this.#horizonMs, toMs };
    const limit = Math.min(capacity, this.#config.pageSize);
    this.#deps.readDue(range, this.#cursor, limit).then(
      (page) => {
        if (readId === this.#readId) {
          this.#refilled(page, toMs);
        }
      },
      (error: unknown) => this.#deps.onError(error),
    );
  }

  #refilled(page: Page<DueEntry>, toMs: number): void {
    this.#readingToMs = Number.NEGATIVE_INFINITY;
    for (const { gid, dueMs } of page.items) {
      if (this.#get(gid) === undefined && !this.#deps.isKnown(gid)) {
        this.#idle.set({ gid, atMs: dueMs, dueMs });
        this.#hasRefilled = true;
      }
    }
    const last = page.items.at(-1);
    const ended = page.next === undefined || last === undefined;
    this.#cursor = ended ? undefined : page.next;
    this.#horizonMs = ended ? toMs : last.dueMs;
    this.#evictIfFull();
    this.#refill();
    this.#arm();
  }
}

function earlier(one: HeapEntry | undefined, other: HeapEntry | undefined): HeapEntry | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return one.atMs <= other.atMs ? one : other;
}
