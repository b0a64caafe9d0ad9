// Decodes the Huffman code of HPACK (RFC 7541 §5.2), four bits at a time.

import { ConnectionError, ERROR } from './frames.ts';

/** Code lengths in bits, by symbol (RFC 7541, appendix B). They determine the canonical code. */
const CODE_LENGTHS = `
  13 23 28 28 28 28 28 28 28 24 30 28 28 30 28 28 28 28 28 28 28 28 30 28 28 28 28 28 28 28 28 28
  6 10 10 12 13 6 8 11 10 10 8 11 8 6 6 6 5 5 5 6 6 6 6 6 6 6 7 8 15 6 12 10
  13 6 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 8 7 8 13 19 13 14 6
  15 5 6 5 6 5 6 6 6 5 7 7 6 6 6 5 6 7 6 5 5 6 7 7 7 7 7 15 11 14 13 28
  20 22 20 20 22 22 22 23 22 23 23 23 23 23 24 23 24 24 22 23 24 23 23 23 23 21 22 23 22 23 23 24
  22 21 20 22 22 23 23 21 23 22 22 24 21 22 23 23 21 21 22 21 23 22 23 23 20 22 22 22 23 22 22 23
  26 26 20 19 22 23 22 25 26 26 26 27 27 26 24 25 19 21 26 27 27 26 27 24 21 21 26 26 28 27 27 27
  20 24 20 21 22 21 21 23 22 22 25 25 24 24 26 23 26 27 26 26 27 27 27 27 27 28 27 27 27 27 27 26
  30`;
const END_OF_STRING = 256;
const CODE_BITS_MIN = 5;
const CODE_BITS_MAX = 30;
const PADDING_BITS_MAX = 7;

/**
 * An entry of `STEPS` has the next node in its low byte, a symbol in the second, and these flags.
 */
const HAS_SYMBOL = 1 << 16;
const IS_INVALID = 1 << 17;

/** At `2 * node + bit`: the next inner node, or the complement of a symbol. The root is 0. */
function codeTree(): readonly number[] {
  const lengths = CODE_LENGTHS.trim().split(/\s+/).map(Number);
  const tree = [0, 0];
  let code = 0;
  for (let length = CODE_BITS_MIN; length <= CODE_BITS_MAX; length += 1) {
    for (const [symbol, codeLength] of lengths.entries()) {
      if (codeLength !== length) continue;
      let node = 0;
      for (let shift = length - 1; shift > 0; shift -= 1) {
        const at = 2 * node + ((code >>> shift) & 1);
        if (tree[at] === 0) tree[at] = tree.push(0, 0) / 2 - 1;
        node = tree[at] ?? 0;
      }
      tree[2 * node + (code & 1)] = ~symbol;
      code += 1;
    }
    code *= 2;
  }
  return tree;
}

const TREE = codeTree();

/**
 * The transition table, indexed by `16 * node + nibble`. Codes have at least five bits, so a nibble
 * completes at most one symbol.
 */
const STEPS = Uint32Array.from({ length: 8 * TREE.length }, (_, at) => {
  let node = at >> 4;
  let found = 0;
  for (let shift = 3; shift >= 0; shift -= 1) {
    node = TREE[2 * node + ((at >> shift) & 1)] ?? 0;
    if (node >= 0) continue;
    found = ~node === END_OF_STRING ? IS_INVALID : HAS_SYMBOL | (~node << 8);
    node = 0;
  }
  return found | node;
});

/** The tree nodes at which a string may end: after a symbol and up to seven padding bits of 1. */
const ACCEPTING_NODES = [0];
while (ACCEPTING_NODES.length <= PADDING_BITS_MAX) {
  ACCEPTING_NODES.push(TREE[2 * (ACCEPTING_NODES.at(-1) ?? 0) + 1] ?? 0);
}

const SCRATCH_BUFFER = Buffer.alloc(1024);

/** @throws ConnectionError */
export function huffmanDecoded(bytes: Buffer, start: number, end: number): string {
  const lengthMax = Math.ceil((8 * (end - start)) / CODE_BITS_MIN);
  const text = lengthMax <= SCRATCH_BUFFER.length ? SCRATCH_BUFFER : Buffer.allocUnsafe(lengthMax);
  let length = 0;
  let node = 0;
  let seen = 0;
  for (let half = 2 * start; half < 2 * end; half += 1) {
    const byte = bytes[half >> 1] ?? 0;
    const step = STEPS[16 * node + ((half & 1) === 0 ? byte >> 4 : byte & 15)] ?? IS_INVALID;
    seen |= step;
    node = step & 0xff;
    if ((step & HAS_SYMBOL) === 0) continue;
    text[length] = step >> 8;
    length += 1;
  }
  if ((seen & IS_INVALID) !== 0 || !ACCEPTING_NODES.includes(node)) {
    throw new ConnectionError(ERROR.COMPRESSION_ERROR, 'an invalid Huffman code');
  }
  return text.toString('latin1', 0, length);
}
