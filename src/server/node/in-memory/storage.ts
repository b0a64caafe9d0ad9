// Files and an ordered store that live in memory, for the test kit.

import { Buffer } from 'node:buffer';
import { posix } from 'node:path';
import type { FileHandle, Files } from '../../../engine/log/index.ts';
import {
  createSortedMap,
  type KvOperation,
  type KvPair,
  type KvRange,
  type KvSnapshot,
  type OrderedKv,
  type SortedMap,
} from '../../../engine/store/index.ts';

const FREE_BYTES = 2 ** 40;

/** Stands in for fsync: a flush waits for it. */
type Sync = () => Promise<void>;

class MemoryFile implements FileHandle {
  path: string;
  readonly datasync: Sync;
  #bytes: Uint8Array;
  #size: number;

  constructor(path: string, sync: Sync, bytes: Uint8Array = new Uint8Array(0)) {
    this.path = path;
    this.datasync = sync;
    this.#bytes = bytes;
    this.#size = bytes.length;
  }

  writeAt(offset: number, bytes: Uint8Array): Promise<void> {
    this.#size = Math.max(this.#size, offset + bytes.length);
    if (this.#size > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(this.#size, 2 * this.#bytes.length));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    this.#bytes.set(bytes, offset);
    return Promise.resolve();
  }

  readAt(offset: number, length: number): Promise<Uint8Array> {
    return Promise.resolve(this.readAtSync(offset, length));
  }

  readAtSync(offset: number, length: number): Uint8Array {
    return Buffer.from(this.#bytes.subarray(offset, Math.min(offset + length, this.#size)));
  }

  size(): Promise<number> {
    return Promise.resolve(this.#size);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** A directory exists while it has a file. */
export class MemoryFiles implements Files {
  readonly #files = new Map<string, MemoryFile>();
  readonly #sync: Sync;

  /** Begins with a copy of the files of `original`. */
  constructor(sync: Sync, original?: MemoryFiles) {
    this.#sync = sync;
    for (const [path, file] of original === undefined ? [] : original.#files) {
      this.#files.set(path, new MemoryFile(path, sync, file.readAtSync(0, Infinity)));
    }
  }

  open(path: string, mode: 'create' | 'write' | 'read'): Promise<FileHandle> {
    if (mode === 'create') {
      if (this.#files.has(path)) return failure('EEXIST', path);
      this.#files.set(path, new MemoryFile(path, this.#sync));
    }
    const file = this.#files.get(path);
    return file === undefined ? failure('ENOENT', path) : Promise.resolve(file);
  }

  rename(from: string, to: string): Promise<void> {
    const file = this.#files.get(from);
    if (file === undefined) return failure('ENOENT', from);
    this.#files.delete(from);
    this.#files.set(to, file);
    file.path = to;
    return Promise.resolve();
  }

  remove(path: string): Promise<void> {
    return this.#files.delete(path) ? Promise.resolve() : failure('ENOENT', path);
  }

  removeDirectory(path: string): Promise<void> {
    for (const inside of this.#pathsIn(path)) this.#files.delete(inside);
    return Promise.resolve();
  }

  makeDirectory(): Promise<void> {
    return Promise.resolve();
  }

  list(path: string): Promise<readonly string[]> {
    const names = this.#pathsIn(path).flatMap((one) => posix.relative(path, one).split('/', 1));
    return Promise.resolve([...new Set(names)].sort());
  }

  syncDirectory(): Promise<void> {
    return Promise.resolve();
  }

  freeBytes(): Promise<number> {
    return Promise.resolve(FREE_BYTES);
  }

  #pathsIn(directory: string): readonly string[] {
    return [...this.#files.keys()].filter((path) => path.startsWith(`${directory}/`));
  }
}

function failure(code: string, path: string): Promise<never> {
  return Promise.reject(Object.assign(new Error(`${code}: ${path}`), { code }));
}

export class MemoryKv implements OrderedKv {
  readonly #values: SortedMap<Uint8Array>;

  constructor(values = createSortedMap<Uint8Array>()) {
    this.#values = values;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return Promise.resolve(this.getSync(key));
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    return this.#values.get(textOf(key));
  }

  /** Ignores `bytesMax`, because the values are in memory anyway. */
  range({ gte, lt, reverse, limit }: KvRange): Promise<readonly KvPair[]> {
    const pairs = this.#values.getRange(textOf(gte), textOf(lt));
    if (reverse === true) pairs.reverse();
    return Promise.resolve(
      pairs.slice(0, limit).map(([key, value]) => [Buffer.from(key, 'latin1'), value]),
    );
  }

  snapshot(): MemoryKv {
    return new MemoryKv(this.#values.clone());
  }

  checkpoint(): Promise<KvSnapshot> {
    return Promise.resolve(this.snapshot());
  }

  batch(operations: readonly KvOperation[]): Promise<void> {
    for (const operation of operations) {
      const key = textOf(operation.key);
      if (operation.type === 'put') this.#values.set(key, Buffer.from(operation.value));
      else this.#values.delete(key);
    }
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1');
}
