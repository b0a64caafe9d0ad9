// Fair scheduling of long work: a few milliseconds per event loop iteration, round-robin by target
// service.

import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';

const TURN_MS_MAX = 2;

/** A task that does its work piece by piece. */
export interface Worker {
  readonly target: string;
  /** Runs in the task's turn. It may then do one piece, and more if no other task waits. */
  readonly proceed: () => void;
  isWaiting: boolean;
}

export class FairTurns {
  readonly #clock: Clock;
  /** When work began in this event loop iteration. */
  #startedAtMs: number | undefined;
  #chosen: Worker | undefined;
  /** Waiting tasks by target. Targets and their tasks are in FIFO order. */
  readonly #waiting = new Map<string, Worker[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this before each piece of work. A task that must wait is called back in its turn. */
  mayContinue(worker: Worker): boolean {
    if (this.#chosen === worker) {
      this.#chosen = undefined;
      return true;
    }
    if (this.#waiting.size === 0 && !this.#isBudgetSpent()) {
      return true;
    }
    if (!worker.isWaiting) {
      this.#wait(worker);
    }
    return false;
  }

  #wait(worker: Worker): void {
    worker.isWaiting = true;
    const others = this.#waiting.get(worker.target);
    if (others === undefined) {
      this.#waiting.set(worker.target, [worker]);
    } else {
      others.push(worker);
    }
  }

  #isBudgetSpent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = nowMs;
      this.#clock.defer(() => this.#nextTurn());
    }
    return nowMs - this.#startedAtMs >= TURN_MS_MAX;
  }

  #nextTurn(): void {
    this.#startedAtMs = undefined;
    while (this.#waiting.size > 0 && !this.#isBudgetSpent()) {
      const worker = this.#takeFirst();
      if (worker === undefined) {
        return;
      }
      worker.isWaiting = false;
      this.#chosen = worker;
      worker.proceed();
      this.#chosen = undefined;
    }
  }

  #takeFirst(): Worker | undefined {
    for (const [target, workers] of this.#waiting) {
      const first = workers.shift();
      this.#waiting.delete(target);
      if (workers.length > 0) {
        this.#waiting.set(target, workers);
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

export class PacedReading {
  readonly #turns: FairTurns;

  constructor(clock: Clock) {
    this.#turns = new FairTurns(clock);
  }

  /** Patches `socket.read`: without a size, it returns one piece, and only in the socket's turn. */
  pace(socket: Socket, target: string): void {
    const read = socket.read.bind(socket);
    const reader: Worker = {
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
      if (bytes > 0 && !this.#turns.mayContinue(reader)) {
        return null;
      }
      const pieceBytes = bytes < HEADERS_BYTES_MAX ? FIRST_PIECES_BYTES : PIECE_BYTES;
      const length = Math.min(pieceBytes, readableLength);
      bytes += length;
      return read(length);
    };
  }
}
