// A timer wheel for the deadlines of all calls to services: a timer or AbortSignal per call would
// double a call's CPU time, and few deadlines ever expire. A deadline never fires early. It is at
// most one slot of the wheel late, unless thousands expire together.

import type { Cancel, Clock } from '../../base/ports.ts';

const SLOT_MS = 10;
const SLOT_COUNT = 1024;
/**
 * Expired deadlines run for `workMs`, then pause for `pauseMs`. Each timeout closes a connection
 * and records a result, so a wave of them would otherwise delay healthy calls.
 */
const PACE = { workMs: 1, pauseMs: 4 };
/** A faster pace for deadlines that are `lateMs` overdue. */
const CATCH_UP = { lateMs: 2_000, workMs: 5, pauseMs: 0 };

export interface Deadline {
  readonly atMs: number;
  readonly slot: number;
  /** The index in the slot, or -1 after removal. */
  position: number;
  /** Cleared on expiry or removal, because the object may linger and keep the closure alive. */
  run: (() => void) | undefined;
}

/** A timer wheel for the timeouts of calls. */
export class Deadlines {
  readonly #clock: Clock;
  readonly #slots = Array.from({ length: SLOT_COUNT }, (): Deadline[] => []);
  #size = 0;
  /** Slots before this tick have been processed. */
  #tick: number;
  #armedForTick = Infinity;
  #cancelTimer: Cancel | undefined;
  /** Expired deadlines that have not run yet, in order. */
  // eslint-disable-next-line no-restricted-syntax -- Few calls reach their deadline.
  readonly #expired = new Set<Deadline>();
  #cancelPause: Cancel | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#tick = tickOf(clock.monotonicMs());
  }

  get size(): number {
    return this.#size;
  }

  add(delayMs: number, run: () => void): Deadline {
    const nowMs = this.#clock.monotonicMs();
    if (this.#size === 0) {
      this.#tick = tickOf(nowMs);
    }
    const atMs = nowMs + Math.max(0, delayMs);
    // Rounded up, because a slot is processed when its time begins, and no deadline may be early.
    const tick = Math.max(this.#tick, tickOf(atMs) + 1);
    const slot = this.#slotAt(tick);
    const deadline: Deadline = { atMs, slot: tick % SLOT_COUNT, position: slot.length, run };
    slot.push(deadline);
    this.#size += 1;
    // A deadline that is more than one turn of the wheel away is passed over until its time comes.
    this.#arm(Math.min(tick, this.#tick + SLOT_COUNT));
    return deadline;
  }

  remove(deadline: Deadline): void {
    deadline.run = undefined;
    if (deadline.position === -1) {
      this.#expired.delete(deadline);
      return;
    }
    this.#leaveSlot(deadline);
    if (this.#size === 0) {
      this.#disarm();
    }
  }

  /** Removes in constant time, by moving the slot's last deadline into the gap. */
  #leaveSlot(deadline: Deadline): void {
    const slot = this.#slotAt(deadline.slot);
    const last = slot.pop();
    if (last !== undefined && last !== deadline) {
      last.position = deadline.position;
      slot[last.position] = last;
    }
    deadline.position = -1;
    this.#size -= 1;
  }

  close(): void {
    this.#disarm();
    this.#cancelPause?.();
    this.#expired.clear();
    for (const slot of this.#slots) {
      for (const deadline of slot.splice(0)) deadline.position = -1;
    }
    this.#size = 0;
  }

  #slotAt(tick: number): Deadline[] {
    const slot = this.#slots[tick % SLOT_COUNT];
    if (slot === undefined) {
      throw new Error(`deadline wheel has no slot for tick ${tick}`);
    }
    return slot;
  }

  #arm(tick: number): void {
    if (tick >= this.#armedForTick) {
      return;
    }
    this.#cancelTimer?.();
    this.#armedForTick = tick;
    const delayMs = Math.max(0, tick * SLOT_MS - this.#clock.monotonicMs());
    this.#cancelTimer = this.#clock.after(delayMs, () => {
      this.#cancelTimer = undefined;
      this.#armedForTick = Infinity;
      this.#advance();
    });
  }

  #disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#armedForTick = Infinity;
  }

  #advance(): void {
    const nowMs = this.#clock.monotonicMs();
    const last = tickOf(nowMs);
    const first = Math.max(this.#tick, last - SLOT_COUNT + 1);
    for (let tick = first; tick <= last; tick += 1) {
      for (const deadline of this.#slotAt(tick).filter(({ atMs }) => atMs <= nowMs)) {
        this.#leaveSlot(deadline);
        this.#expired.add(deadline);
      }
    }
    this.#tick = last + 1;
    this.#armNext();
    // Deferred, so that responses that arrived in time while this process was stalled are read
    // first.
    if (this.#expired.size > 0 && this.#cancelPause === undefined)
      this.#clock.defer(() => this.#runExpired());
  }

  #runExpired(): void {
    const startedMs = this.#clock.monotonicMs();
    const [first] = this.#expired;
    const isLate = startedMs - (first?.atMs ?? startedMs) >= CATCH_UP.lateMs;
    const { workMs, pauseMs } = isLate ? CATCH_UP : PACE;
    for (const deadline of this.#expired) {
      this.#expired.delete(deadline);
      const { run } = deadline;
      deadline.run = undefined;
      run?.();
      if (this.#clock.monotonicMs() - startedMs >= workMs) break;
    }
    if (this.#expired.size === 0) return;
    this.#cancelPause ??= this.#clock.after(pauseMs, () => {
      this.#cancelPause = undefined;
      this.#runExpired();
    });
  }

  #armNext(): void {
    if (this.#size === 0) {
      return;
    }
    for (let tick = this.#tick; tick < this.#tick + SLOT_COUNT; tick += 1) {
      if (this.#slotAt(tick).length > 0) {
        this.#arm(tick);
        return;
      }
    }
  }
}

function tickOf(atMs: number): number {
  return Math.floor(atMs / SLOT_MS);
}
