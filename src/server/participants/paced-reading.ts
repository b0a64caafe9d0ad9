// Reads long HTTP responses round-robin, so they cannot stall the process. The first pieces are
// small, because undici creates an error for every header past its limit within a piece: tens of
// milliseconds for 64 KiB.

import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import { FairScheduler, type PacedTask } from './fair-scheduler.ts';

/** The limit for the names and values of a response's headers, in calls to services. */
export const RESPONSE_HEADER_BYTES_MAX = 64 * 1024;
const FIRST_PIECES_BYTES = 1024;
/** After this many bytes, even the shortest headers have ended or exceeded undici's limit. */
const HEADERS_BYTES_MAX = 4 * RESPONSE_HEADER_BYTES_MAX;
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
