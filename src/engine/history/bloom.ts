// A Bloom filter over gids. All bits of a key lie in one cache line, because a gid may be checked
// against many filters. Each history file (docs/reference/glossary.md) stores one, so neither hash nor layout
// may change.

import type { KeyHash } from '../../base/key-hash.ts';

const LINE_BYTES = 64;
/** Gives about one false positive in 10,000 per file, which costs the read of one block. */
const BYTES_PER_KEY = 3;
const BITS_SET = 10;
const MIX = 0x9e3779b1 | 0;

export function newBloom(keyCount: number, bytesPerKey = BYTES_PER_KEY): Uint8Array {
  const lines = Math.max(1, Math.ceil((keyCount * bytesPerKey) / LINE_BYTES));
  return new Uint8Array(lines * LINE_BYTES);
}

export function addToBloom(bloom: Uint8Array, { first, second }: KeyHash): void {
  const line = lineOf(bloom, first);
  for (let count = 0, bits = second; count < BITS_SET; count += 1) {
    const at = line + (bits >>> 26);
    bloom[at] = (bloom[at] ?? 0) | (1 << ((bits >>> 23) & 7));
    bits = Math.imul(bits, MIX) + 1;
  }
}

export function mayBeInBloom(bloom: Uint8Array, { first, second }: KeyHash): boolean {
  const line = lineOf(bloom, first);
  for (let count = 0, bits = second; count < BITS_SET; count += 1) {
    if (((bloom[line + (bits >>> 26)] ?? 0) & (1 << ((bits >>> 23) & 7))) === 0) return false;
    bits = Math.imul(bits, MIX) + 1;
  }
  return true;
}

function lineOf(bloom: Uint8Array, hash: number): number {
  return ((hash >>> 1) % (bloom.length / LINE_BYTES)) * LINE_BYTES;
}
