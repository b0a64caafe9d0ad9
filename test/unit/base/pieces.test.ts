// Bytes that arrive in pieces, kept as few buffers without copying long ones.

import { describe, expect, it } from 'vitest';
import { addChunk } from '../../../src/base/pieces.ts';

describe('pieces of a body', () => {
  it('P8: thousands of tiny pieces become a few, in their order', () => {
    const pieces: Buffer[] = [];
    const bytes = Buffer.from(Array.from({ length: 10_000 }, (_, index) => index % 251));
    for (const byte of bytes) addChunk(pieces, Buffer.of(byte));
    expect(pieces.length).toBeLessThan(20);
    expect(Buffer.concat(pieces).equals(bytes)).toBe(true);
  });

  it('P8: a long piece is kept as it came and never copied', () => {
    const long = Array.from({ length: 50 }, (_, index) => Buffer.alloc(64 * 1024, index));
    const pieces: Buffer[] = [];
    for (const piece of long) addChunk(pieces, piece);
    expect(pieces).toHaveLength(long.length);
    expect(pieces.every((piece, index) => piece === long[index])).toBe(true);
  });
});
