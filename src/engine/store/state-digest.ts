// A running 64-bit digest of all applied changes, by which nodes detect divergence.
//
// It includes the changes (kind, key, checksum of the value) in the order in which they are
// applied, and nothing else. How they are grouped does not matter, so nodes that apply the same
// entries in other batches have the same digest. There are two halves of 32 bits with different
// multipliers and rotations. (Two CRCs of everything would not do: they are linear, so with
// different start values they still collide together.)
//
// It detects accidents, not attacks.

import { crc32 } from 'node:zlib';

const LANE_A_SEED = 0x243f6a88;
const LANE_B_SEED = 0x85a308d3 | 0;
/** Odd constants with well spread bits (from the golden ratio and the square root of 3). */
const LANE_A_FACTOR = 0x9e3779b1 | 0;
const LANE_B_FACTOR = 0xbb67ae85 | 0;

const PUT = 1;
const DELETE = 2;
const MOVE = 3;

/** A running 64-bit hash of all applied changes. Nodes compare it to detect divergence. */
export class StateDigest {
  #a = LANE_A_SEED;
  #b = LANE_B_SEED;

  constructor(value?: bigint) {
    if (value === undefined) return;
    this.#a = Number(value >> 32n) | 0;
    this.#b = Number(value & 0xffffffffn) | 0;
  }

  put(key: string, value: Uint8Array): void {
    this.#word(PUT);
    this.#text(key);
    this.#bytes(value);
  }

  delete(key: string): void {
    this.#word(DELETE);
    this.#text(key);
  }

  /** Replaces the index keys `prefix + name`: removes the prefixes `before`, and adds `after`. */
  move(name: string, before: readonly string[], after: readonly string[]): void {
    this.#word(MOVE);
    this.#text(name);
    for (const prefix of before) this.#text(prefix);
    this.#word(after.length);
    for (const prefix of after) this.#text(prefix);
  }

  value(): bigint {
    return (BigInt(this.#a >>> 0) << 32n) | BigInt(this.#b >>> 0);
  }

  #word(word: number): void {
    let a = Math.imul(this.#a ^ word, LANE_A_FACTOR);
    a = (a << 13) | (a >>> 19);
    this.#a = a ^ (a >>> 16);
    let b = Math.imul(this.#b + word, LANE_B_FACTOR);
    b = (b << 17) | (b >>> 15);
    this.#b = b ^ (b >>> 15);
  }

  #text(text: string): void {
    const length = text.length;
    this.#word(length);
    let position = 0;
    for (; position + 4 <= length; position += 4) {
      this.#word(
        text.charCodeAt(position) |
          (text.charCodeAt(position + 1) << 8) |
          (text.charCodeAt(position + 2) << 16) |
          (text.charCodeAt(position + 3) << 24),
      );
    }
    for (; position < length; position += 1) this.#word(text.charCodeAt(position));
  }

  /** Mixes in the value's checksum, so that a large value costs one native call. */
  #bytes(bytes: Uint8Array): void {
    this.#word(bytes.length);
    this.#word(crc32(bytes));
  }
}
