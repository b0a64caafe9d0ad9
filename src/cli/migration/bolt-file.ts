// Reads a bbolt file (dtm's embedded database), even while dtm writes to it.
//
// A commit never overwrites the pages of the one before it. So a read is consistent if the newest
// commit is the same afterwards, and is otherwise repeated.

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const HEADER_BYTES = 16;
const ELEMENT_BYTES = 16;
const META_BYTES = 64;
const BRANCH = 0x01;
const LEAF = 0x02;
const BUCKET_HEADER_BYTES = 16;
const DEPTH_MAX = 32;
const CACHED_PAGES_MAX = 2_048;
const ATTEMPTS_MAX = 10_000;

interface Meta {
  readonly pageBytes: number;
  readonly root: number;
  readonly txid: bigint;
}

export type Pair = readonly [key: Buffer, value: Buffer];

export interface BoltView {
  /** Iterates in key order, starting at `from`. A bucket that does not exist is empty. */
  range(bucket: string, from: Buffer): Iterable<Pair>;
  get(bucket: string, key: string): string | undefined;
}

export class BoltFile {
  readonly #fd: number;
  readonly #pages = new Map<number, Buffer>();
  #meta: Meta;

  /** @throws if it is no bolt file */
  constructor(path: string) {
    this.#fd = openSync(path, 'r');
    try {
      this.#meta = this.#newestMeta();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** The id of the newest commit. */
  get txid(): bigint {
    return this.#newestMeta().txid;
  }

  close(): void {
    closeSync(this.#fd);
  }

  /**
   * `read` must have no side effects, because it may be repeated. @throws if the file is corrupt
   */
  view<T>(read: (view: BoltView) => T): T {
    const range = (bucket: string, from: Buffer): Iterable<Pair> => this.#range(bucket, from);
    const get = (bucket: string, text: string): string | undefined => {
      const key = Buffer.from(text);
      const [first] = range(bucket, key);
      return first?.[0].equals(key) === true ? first[1].toString() : undefined;
    };
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const meta = this.#newestMeta();
      if (meta.txid !== this.#meta.txid) this.#pages.clear();
      this.#meta = meta;
      try {
        const seen = read({ range, get });
        if (this.txid === meta.txid) return seen;
      } catch (error) {
        if (this.txid === meta.txid) throw error;
      }
    }
    throw new Error('dtm writes to it too fast for a consistent read');
  }

  #read(position: number, length: number): Buffer {
    if (position + length > fstatSync(this.#fd).size) throw new Error('it is truncated or corrupt');
    const bytes = Buffer.allocUnsafe(length);
    readSync(this.#fd, bytes, 0, length, position);
    return bytes;
  }

  #newestMeta(): Meta {
    const at = (position: number): Meta | undefined => {
      const bytes = Buffer.alloc(META_BYTES);
      readSync(this.#fd, bytes, 0, META_BYTES, position + HEADER_BYTES);
      return metaOf(bytes);
    };
    const first = at(0);
    // The first meta page may be torn, and only it says where the second is.
    const sizes = first === undefined ? [4_096, 16_384, 65_536] : [first.pageBytes];
    const second = sizes.map(at).find(Boolean);
    const newest = (first?.txid ?? -1n) > (second?.txid ?? -1n) ? first : second;
    if (newest === undefined) throw new Error('it is not a bolt file');
    return newest;
  }

  #page(id: number): Buffer {
    const cached = this.#pages.get(id);
    if (cached !== undefined) return cached;
    const { pageBytes } = this.#meta;
    const first = this.#read(id * pageBytes, pageBytes);
    if (Number(first.readBigUInt64LE(0)) !== id) throw new Error(`its page ${id} is corrupt`);
    const overflow = first.readUInt32LE(12);
    if (overflow > 0) return this.#read(id * pageBytes, (overflow + 1) * pageBytes);
    if (this.#pages.size >= CACHED_PAGES_MAX) this.#pages.clear();
    this.#pages.set(id, first);
    return first;
  }

  *#range(bucket: string, from: Buffer): Generator<Pair> {
    const name = Buffer.from(bucket);
    const [found] = this.#walk(this.#page(this.#meta.root), name, 0);
    if (found?.[0].equals(name) !== true) return;
    const root = Number(found[1].readBigUInt64LE(0));
    // A small bucket is inline: its page is stored in the value.
    yield* this.#walk(
      root === 0 ? found[1].subarray(BUCKET_HEADER_BYTES) : this.#page(root),
      from,
      0,
    );
  }

  *#walk(page: Buffer, from: Buffer, depth: number): Generator<Pair> {
    const kind = page.readUInt16LE(8);
    if ((kind !== LEAF && kind !== BRANCH) || depth > DEPTH_MAX) throw new Error('it is corrupt');
    const count = page.readUInt16LE(10);
    const startOf = (index: number): number => HEADER_BYTES + index * ELEMENT_BYTES;
    // An element of a leaf has four bytes of flags before the position and the length of its key.
    const skip = kind === LEAF ? 4 : 0;
    const sliceOf = (index: number, isValue: boolean): Buffer => {
      const start = startOf(index);
      const keyAt = start + page.readUInt32LE(start + skip);
      const keyEnd = keyAt + page.readUInt32LE(start + skip + 4);
      const end = isValue ? keyEnd + page.readUInt32LE(start + 12) : keyEnd;
      if (end > page.length) throw new Error('it is corrupt');
      return page.subarray(isValue ? keyEnd : keyAt, end);
    };
    let low = 0;
    for (let high = count; low < high; ) {
      const middle = (low + high) >> 1;
      if (sliceOf(middle, false).compare(from) < 0) low = middle + 1;
      else high = middle;
    }
    if (kind === LEAF) {
      for (let index = low; index < count; index += 1)
        yield [sliceOf(index, false), sliceOf(index, true)];
      return;
    }
    for (let index = Math.max(0, low - 1); index < count; index += 1) {
      const child = Number(page.readBigUInt64LE(startOf(index) + 8));
      yield* this.#walk(this.#page(child), from, depth + 1);
    }
  }
}

function metaOf(bytes: Buffer): Meta | undefined {
  if (bytes.readUInt32LE(0) !== MAGIC || bytes.readUInt32LE(4) !== VERSION) return undefined;
  // FNV-1a.
  let sum = 0xcbf29ce484222325n;
  for (const byte of bytes.subarray(0, 56))
    sum = BigInt.asUintN(64, (sum ^ BigInt(byte)) * 0x100000001b3n);
  if (sum !== bytes.readBigUInt64LE(56)) return undefined;
  return {
    pageBytes: bytes.readUInt32LE(8),
    root: Number(bytes.readBigUInt64LE(16)),
    txid: bytes.readBigUInt64LE(48),
  };
}
