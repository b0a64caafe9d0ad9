// A fast hash of keys, for Bloom filters. The files of finished transactions (engine/history) store
// such filters, so the algorithm must never change.

/**
 * Two independent 32-bit hashes of the last key passed to `take`. An instance is reused, so that
 * hashing allocates nothing.
 */
export class KeyHash {
  first = 0;
  second = 0;

  take(key: string, from = 0, to = key.length): void {
    let first = 0x811c9dc5;
    let second = 0x9e3779b1;
    for (let at = from; at < to; at += 1) {
      const unit = key.charCodeAt(at);
      first = Math.imul(first ^ unit, 0x01000193);
      second = Math.imul(second ^ unit, 0x85ebca6b);
    }
    this.first = avalanche(first);
    this.second = avalanche(second);
  }
}

/** The finalizer of MurmurHash3: every input bit affects every output bit. */
function avalanche(hash: number): number {
  let bits = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
}
