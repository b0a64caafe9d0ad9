// Accumulates the chunks of a network stream.

import { Buffer } from 'node:buffer';

/** Joining chunks of this length would save no memory, and costs a copy of every byte. */
const LONG_BYTES = 32 * 1024;

/** Joins small chunks: thousands of single bytes would take hundreds of times the memory. */
export function addPiece(pieces: Buffer[], piece: Buffer): void {
  let from = pieces.length;
  let length = piece.length;
  // Joins a chunk only if it is no longer than all later ones together, so that each byte is copied
  // only a few times.
  while (from > 0) {
    const before = pieces[from - 1];
    if (before === undefined || before.length > length || before.length >= LONG_BYTES) break;
    length += before.length;
    from -= 1;
  }
  if (from === pieces.length) pieces.push(piece);
  else pieces.push(Buffer.concat([...pieces.splice(from), piece], length));
}
