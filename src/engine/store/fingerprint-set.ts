// A set of keys that stores a 61-bit hash of each, in about seven bytes. Unlike a Bloom filter it
// supports deletion. record-filter.ts uses it to remember which transactions LevelDB must have. A
// false positive there rejects a valid gid, hence the long hash: a full set has a false positive
// rate of one in 10^11.

import { KeyHash } from '../../base/key-hash.ts';
import type { Key } from '../state/index.ts';

/** 13 bits of the hash choose a bucket, and 48 more are stored in it. */
const BUCKETS = 2 ** 13;
/** 96 MiB in all, for 16 million keys. A key whose bucket is full is left out. */
const BUCKET_KEYS_MAX = 2_048;
const GROWTH = 1.25;

/** A bucket's entries as parallel arrays: `KeyHash.first`, and the upper half of `second`. */
interface BucketEntries {
  readonly firsts: Int32Array;
  readonly seconds: Uint16Array;
}

const EMPTY = newBucketEntries(0);

export class FingerprintSet {
  readonly #buckets = new Map<number, BucketEntries>();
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
    let entries = this.#buckets.get(bucket) ?? EMPTY;
    if (size === entries.firsts.length) {
      const larger = newBucketEntries(Math.min(BUCKET_KEYS_MAX, Math.ceil(GROWTH * size) + 8));
      larger.firsts.set(entries.firsts);
      larger.seconds.set(entries.seconds);
      entries = larger;
      this.#buckets.set(bucket, entries);
    }
    entries.firsts[size] = this.#hash.first;
    entries.seconds[size] = this.#hash.second >>> 16;
    this.#sizes[bucket] = size + 1;
  }

  delete(key: Key): void {
    const at = this.#find(key);
    if (at < 0) return;
    const bucket = this.#bucket();
    const last = (this.#sizes[bucket] ?? 0) - 1;
    const { firsts, seconds } = this.#buckets.get(bucket) ?? EMPTY;
    firsts.copyWithin(at, last, last + 1);
    seconds.copyWithin(at, last, last + 1);
    this.#sizes[bucket] = last;
    // Frees an empty bucket, so that memory is returned after a backlog of transactions has
    // drained.
    if (last === 0) this.#buckets.delete(bucket);
  }

  /** How many buckets have memory allocated. */
  get bucketCount(): number {
    return this.#buckets.size;
  }

  /** The key's position in its bucket, or -1. */
  #find(key: Key): number {
    this.#hash.take(key);
    const bucket = this.#bucket();
    const { firsts, seconds } = this.#buckets.get(bucket) ?? EMPTY;
    for (let end = this.#sizes[bucket] ?? 0; end > 0; ) {
      end = firsts.lastIndexOf(this.#hash.first, end - 1);
      if (end >= 0 && seconds[end] === this.#hash.second >>> 16) return end;
    }
    return -1;
  }

  #bucket(): number {
    return this.#hash.second & (BUCKETS - 1);
  }
}

function newBucketEntries(length: number): BucketEntries {
  return { firsts: new Int32Array(length), seconds: new Uint16Array(length) };
}
