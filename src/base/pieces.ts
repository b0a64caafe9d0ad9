// Accumulates the chunks of a network stream.

import { Buffer } from 'node:buffer';

/**
 * A stored chunk of this length is not joined again: that would save no memory, and copy every
 * byte.
 */
const LARGE_CHUNK_BYTES = 32 * 1024;

/** Joins small chunks: thousands of single bytes would take hundreds of times the memory. */
export function addChunk(chunks: Buffer[], chunk: Buffer): void {
  let from = chunks.length;
  let length = chunk.length;
  // Joins a chunk only if it is no longer than all later ones together, so that each byte is copied
  // only a few times.
  while (from > 0) {
    const before = chunks[from - 1];
    if (before === undefined || before.length > length || before.length >= LARGE_CHUNK_BYTES) break;
    length += before.length;
    from -= 1;
  }
  if (from === chunks.length) chunks.push(chunk);
  else chunks.push(Buffer.concat([...chunks.splice(from), chunk], length));
}
