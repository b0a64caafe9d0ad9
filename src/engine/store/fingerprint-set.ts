// A set of keys that stores a 45-bit hash of each, in about five bytes. Unlike a Bloom filter it
// supports deletion, and with ten million keys it takes one new key in three million for a member.

import type { Key } from '../state/index.ts';

/** 13 bits of the hash choose a bucket, and 32 more are stored in it. */
const BUCKETS = 2 ** 13;
/** 64 MiB in all, for 16 million keys. A key whose bucket is full is left out. */
const BUCKET_KEYS_MAX = 2_048;
const GROWTH = 1.25;
const EMPTY = new Int32Array(0);

export class FingerprintSet {
  readonly #buckets = new Map<number, Int32Array>();
  readonly #sizes = new Uint16Array(BUCKETS);
  readonly #hash = new KeyHash();

  has(key: Key): boolean {
    return this.#find(key) >= 0;
  }

  add(key: Key): void {
    if (this.#find(key) >= 0) return;
    const bucket = this.#bucket();
    const size = this.#sizes[bucket] ?? 0;
    if (size === BUCKET_KEYS_MAX) return;
    let slots = this.#buckets.get(bucket) ?? EMPTY;
    if (size === slots.length) {
      const larger = new Int32Array(Math.min(BUCKET_KEYS_MAX, Math.ceil(GROWTH * size) + 8));
      larger.set(slots);
      slots = larger;
      this.#buckets.set(bucket, slots);
    }
    slots[size] = this.#hash.first;
    this.#sizes[bucket] = size + 1;
  }

  delete(key: Key): void {
    const at = this.#find(key);
    if (at < 0) return;
    const bucket = this.#bucket();
    const last = (this.#sizes[bucket] ?? 0) - 1;
    this.#buckets.get(bucket)?.copyWithin(at, last, last + 1);
    this.#sizes[bucket] = last;
  }

  /** The key's position in its bucket, or -1. */
  #find(key: Key): number {
    this.#hash.take(key);
    const bucket = this.#bucket();
    const slots = this.#buckets.get(bucket) ?? EMPTY;
    const { first } = this.#hash;
    let at = (this.#sizes[bucket] ?? 0) - 1;
    while (at >= 0 && slots[at] !== first) at -= 1;
    return at;
  }

  #bucket(): number {
    return this.#hash.second & (BUCKETS - 1);
  }
}

/**
 * Two independent 32-bit hashes of the key that was taken last. Reused, so that hashing allocates
 * nothing.
 */
export class KeyHash {
  first = 0;
  second = 0;

  take(key: Key): void {
    let first = 0x811c9dc5;
    let second = 0x9e3779b1;
    for (let at = 0; at < key.length; at += 1) {
      const unit = key.charCodeAt(at);
      first = Math.imul(first ^ unit, 0x01000193);
      second = Math.imul(second ^ unit, 0x85ebca6b);
    }
    this.first = avalanche(first);
    this.second = avalanche(second);
  }
}

/** Lets every bit of `hash` change every other. */
function avalanche(hash: number): number {
  let bits = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
}
