// Fair scheduling of long work: a few milliseconds per event loop iteration, round-robin by target
// service.

import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import { SliceLength } from '../../base/slice-length.ts';

const SLICE_MS = 2;

/** A task that does its work piece by piece. */
export interface PacedTask {
  readonly target: string;
  /** Called when the task is scheduled. It may do one piece, and more if no other task waits. */
  readonly proceed: () => void;
  isWaiting: boolean;
}

export class FairScheduler {
  readonly #clock: Clock;
  /** When work began in this event loop iteration. */
  #startedAtMs: number | undefined;
  #chosen: PacedTask | undefined;
  #waitingCount = 0;
  /** Waiting tasks by target. Targets and their tasks are in FIFO order. */
  readonly #waiting = new Map<string, PacedTask[]>();
  readonly #slice = new SliceLength(SLICE_MS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this before each piece of work. A task that must wait gets `proceed` called later. */
  mayContinue(task: PacedTask): boolean {
    if (this.#chosen === task) {
      this.#chosen = undefined;
      return true;
    }
    if (this.#waiting.size === 0 && !this.#isBudgetSpent()) {
      return true;
    }
    if (!task.isWaiting) {
      this.#wait(task);
    }
    return false;
  }

  #wait(task: PacedTask): void {
    task.isWaiting = true;
    this.#waitingCount += 1;
    const others = this.#waiting.get(task.target);
    if (others === undefined) {
      this.#waiting.set(task.target, [task]);
    } else {
      others.push(task);
    }
  }

  #isBudgetSpent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = nowMs;
      this.#clock.defer(() => this.#runNextSlice());
    }
    return nowMs - this.#startedAtMs >= this.#slice.ms;
  }

  #runNextSlice(): void {
    this.#startedAtMs = undefined;
    while (this.#waiting.size > 0 && !this.#isBudgetSpent()) {
      const task = this.#takeFirst();
      if (task === undefined) {
        return;
      }
      task.isWaiting = false;
      this.#waitingCount -= 1;
      this.#chosen = task;
      task.proceed();
      this.#chosen = undefined;
    }
    this.#slice.ended(this.#waitingCount);
  }

  #takeFirst(): PacedTask | undefined {
    for (const [target, tasks] of this.#waiting) {
      const first = tasks.shift();
      this.#waiting.delete(target);
      if (tasks.length > 0) {
        this.#waiting.set(target, tasks);
      }
      return first;
    }
    return undefined;
  }
}

// ------------------------------------------------------------------------------------------------
// Reads long HTTP responses round-robin, so they cannot stall the process. The first pieces are
// small, because undici creates an error for every header past its limit within a piece: tens of
// milliseconds for 64 KiB.

const FIRST_PIECES_BYTES = 1024;
/** After this many bytes, even the shortest headers have ended or exceeded undici's limit. */
const HEADERS_BYTES_MAX = 64 * 1024;
const PIECE_BYTES = 16 * 1024;

/** Time-slices the reading of long HTTP responses, so that they do not stall the event loop. */
export class PacedReading {
  readonly #scheduler: FairScheduler;

  constructor(clock: Clock) {
    this.#scheduler = new FairScheduler(clock);
  }

  /** Patches `socket.read`: without a size, it returns one piece, when the scheduler allows. */
  pace(socket: Socket, target: string): void {
    const read = socket.read.bind(socket);
    const reader: PacedTask = {
      target,
      proceed: () => {
        // The last read returned nothing, so the reader waits for this event.
        if (!socket.destroyed) socket.emit('readable');
      },
      isWaiting: false,
    };
    /** Bytes read since the socket's buffer was last empty. */
    let bytes = 0;
    socket.read = (size?: number): unknown => {
      const { readableLength } = socket;
      if (size !== undefined || readableLength === 0) {
        bytes = 0;
        return read(size);
      }
      if (socket.destroyed) {
        return null;
      }
      // Nearly all responses fit into the first chunk, and never wait.
      if (bytes > 0 && !this.#scheduler.mayContinue(reader)) {
        return null;
      }
      const pieceBytes = bytes < HEADERS_BYTES_MAX ? FIRST_PIECES_BYTES : PIECE_BYTES;
      const length = Math.min(pieceBytes, readableLength);
      bytes += length;
      return read(length);
    };
  }
}
