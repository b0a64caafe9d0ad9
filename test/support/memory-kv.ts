// An OrderedKv in memory that is faithful to LevelDB and misbehaves as it does.
//
// One `MemoryKvDisk` is the disk of one machine: it holds the LevelDB directories of that machine
// and outlives the processes that open them. This is how LevelDB behaves, and so does this model:
//
//   KV1. A batch is atomic. Batches become visible in the order in which they were given.
//   KV2. A write that meets a full disk fails. Later writes to the same log are acknowledged, even synced,
//       and are gone at the next open, without an error.
//   KV3. After a failed sync every later write of the handle fails.
//   KV4. At a power cut each write-ahead log loses the end of what was not synced, also when a newer log
//       survives. This leaves a hole in the middle.
//   KV5. A flipped bit in a log silently drops a stretch of its batches at the next open.
//   KV6. What an open finds is written again, and is safe then.
//   KV7. `kill` keeps what was not synced.
//   KV8. A flipped bit in a stored value is returned as if nothing had happened.
//   KV9. The name of a new directory is durable only after its parent was synced.
//   KV10. A read may have to open a file. If that fails, it says nothing about the file.
//   KV11. A read may return an older version of a key, with a valid checksum.
//
// Two logs at most are at risk: rotation waits until the older one's table is on disk.

import { createSortedMap } from '../../src/engine/store/overlay.ts';
import type {
  Directories,
  KvErrorCode,
  KvOpener,
  KvOperation,
  KvPair,
  KvRange,
  KvSnapshot,
  OrderedKv,
} from '../../src/engine/store/ports.ts';
import {
  applyTo,
  collect,
  copyOperation,
  type Directory,
  fold,
  foldOldest,
  fromText,
  newWal,
  recordsUpTo,
  recover,
  type Tree,
  toText,
  visible,
  type Wal,
  type WalRecord,
} from './memory-kv-directory.ts';

export interface MemoryKvOptions {
  /** Uniform in [0, 1); decides every loss. */
  readonly random: { next(): number };
  /**
   * Called with every completion; runs it now or later (the simulator's scheduler). It must not
   * run it inside the call. Default: a microtask.
   */
  readonly complete?: (run: () => void) => void;
  /** A log is rotated when it holds this many bytes, and at random with the probability below. */
  readonly writeBufferBytes?: number;
  readonly rotateProbability?: number;
}

export class KvFault extends Error {
  readonly code: KvErrorCode;
  constructor(code: KvErrorCode, message: string) {
    super(message);
    this.name = 'KvFault';
    this.code = code;
  }
}

export class MemoryKvDisk implements Directories {
  /** While this is true, every write fails with ENOSPC, and damages the log (KV2). */
  full = false;
  /** The next synced batch fails with EIO, and so does every later one of that handle (KV3). */
  failNextSync = false;
  /** While this is true, the process has no file descriptors left, and every read fails (KV10). */
  noDescriptors = false;
  readonly random: { next(): number };
  readonly #complete: (run: () => void) => void;
  readonly #writeBufferBytes: number;
  readonly #rotateProbability: number;
  readonly #directories = new Map<string, Directory>();
  /** Removed, but the parent not synced: may be back after a power cut. */
  readonly #removed = new Map<string, Directory>();
  /** Counts crashes: what an earlier bootId of the process asks for never happens. */
  bootId = 0;

  constructor(options: MemoryKvOptions) {
    this.random = options.random;
    this.#complete = options.complete ?? ((run) => void Promise.resolve().then(run));
    this.#writeBufferBytes = options.writeBufferBytes ?? 64 * 1024;
    this.#rotateProbability = options.rotateProbability ?? 0.05;
  }

  readonly opener: KvOpener = {
    open: (path) =>
      this.later(() => {
        let directory = this.#directories.get(path);
        if (directory === undefined) {
          if (this.full) throw new KvFault('ENOSPC', `no space to create ${path}`);
          directory = {
            base: createSortedMap(),
            wals: [newWal()],
            previous: new Map(),
            nameDurable: false,
            open: false,
          };
          this.#directories.set(path, directory);
        }
        if (directory.open) throw new KvFault('KV_LOCKED', `${path} is open`);
        recover(directory);
        directory.open = true;
        return new MemoryKv(this, directory);
      }),
  };

  /** Runs `run` when the simulator lets the operation complete; never after a crash. */
  later<T>(run: () => T): Promise<T> {
    const bootId = this.bootId;
    return new Promise<T>((resolve, reject) => {
      this.#complete(() => {
        // The process that asked is gone: nothing is answered, and nothing is carried out.
        if (bootId !== this.bootId) return;
        try {
          resolve(run());
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      });
    });
  }

  /** The machine loses power: every handle dies, and what was not synced may be lost. */
  crash(): void {
    this.bootId += 1;
    for (const [path, directory] of [...this.#directories]) {
      for (const wal of directory.wals) this.#losePower(wal);
      recover(directory);
      directory.open = false;
      if (!directory.nameDurable && this.random.next() < 0.5) this.#directories.delete(path);
    }
    for (const [path, directory] of [...this.#removed]) {
      if (this.random.next() < 0.5 && !this.#directories.has(path)) {
        this.#directories.set(path, directory);
      }
    }
    this.#removed.clear();
  }

  /** The process dies (kill −9); the kernel keeps what it was given (KV7). */
  kill(): void {
    this.bootId += 1;
    for (const directory of this.#directories.values()) {
      recover(directory);
      directory.open = false;
    }
  }

  /** KV5: from a random batch on, a stretch of one log is gone at the next open. False: none left. */
  flipWalBit(path: string): boolean {
    const directory = this.#directories.get(path);
    const wals = directory?.wals.filter((wal) => wal.records.length > 0) ?? [];
    const wal = wals[Math.floor(this.random.next() * wals.length)];
    if (wal === undefined) return false;
    const from = Math.floor(this.random.next() * wal.records.length);
    const count = 1 + Math.floor(this.random.next() * 4);
    for (const record of wal.records.slice(from, from + count)) record.doomed = true;
    return true;
  }

  /** Drops the batch that is `back` batches before the newest of the logs, at the next open. */
  dropBatch(path: string, back: number): boolean {
    const records = this.#directories.get(path)?.wals.flatMap((wal) => wal.records) ?? [];
    const record = records[records.length - 1 - back];
    if (record === undefined) return false;
    record.doomed = true;
    return true;
  }

  /** Flips a bit in the stored value of `key`, or of a random key. Returns the key hit. */
  flipValueBit(path: string, key?: Uint8Array): Uint8Array | undefined {
    const directory = this.#directories.get(path);
    if (directory === undefined) return undefined;
    fold(directory);
    const keys = directory.base.keysArray();
    const chosen =
      key === undefined ? keys[Math.floor(this.random.next() * keys.length)] : toText(key);
    const value = chosen === undefined ? undefined : directory.base.get(chosen);
    if (chosen === undefined || value === undefined || value.length === 0) return undefined;
    const damaged = new Uint8Array(value);
    const at = Math.floor(this.random.next() * damaged.length);
    damaged[at] = (damaged[at] ?? 0) ^ (1 << Math.floor(this.random.next() * 8));
    directory.base.set(chosen, damaged);
    return fromText(chosen);
  }

  /** The key vanishes without a trace, as when LevelDB rewrites a damaged block. False: it was not there. */
  loseKey(path: string, key: string): boolean {
    const directory = this.#directories.get(path);
    if (directory === undefined) return false;
    fold(directory);
    return directory.base.delete(key);
  }

  /** KV11: reads give the version of `key` that the last write replaced. False: it had none. */
  revertKey(path: string, key: string): boolean {
    const directory = this.#directories.get(path);
    const previous = directory?.previous.get(key);
    if (directory === undefined || previous === undefined) return false;
    fold(directory);
    const current = directory.base.get(key);
    if (current === undefined || Buffer.compare(current, previous) === 0) return false;
    directory.base.set(key, previous);
    return true;
  }

  /** Everything a reader of an open handle sees in a directory now; for checks. */
  contents(path: string): ReadonlyMap<string, Uint8Array> {
    const directory = this.#directories.get(path);
    return new Map(directory === undefined ? [] : visible(directory).entries());
  }

  /** A snapshot of the disk. The result puts it back, which is possible only while no process runs. */
  snapshot(): () => void {
    const saved = [...this.#directories].map(([path, one]) => [path, visible(one)] as const);
    return () => {
      this.#directories.clear();
      this.#removed.clear();
      for (const [path, tree] of saved) {
        const rest = { wals: [newWal()], previous: new Map(), nameDurable: true, open: false };
        this.#directories.set(path, { base: tree.clone(), ...rest });
      }
    };
  }

  paths(): readonly string[] {
    return [...this.#directories.keys()].sort();
  }

  // ------------------------------------------------------------------------------ Directories

  list(path: string): Promise<readonly string[]> {
    return this.later(() => {
      const prefix = `${path}/`;
      const names = [...this.#directories.keys()]
        .filter((name) => name.startsWith(prefix))
        .map((name) => name.slice(prefix.length).split('/')[0] ?? '');
      return [...new Set(names)].sort();
    });
  }

  removeDirectory(path: string): Promise<void> {
    return this.later(() => {
      const directory = this.#directories.get(path);
      if (directory === undefined) return;
      this.#directories.delete(path);
      if (directory.nameDurable) this.#removed.set(path, { ...directory, open: false });
    });
  }

  syncDirectory(path: string): Promise<void> {
    return this.later(() => {
      const isChild = (name: string): boolean => name.slice(0, name.lastIndexOf('/')) === path;
      for (const [name, directory] of this.#directories) {
        if (isChild(name)) directory.nameDurable = true;
      }
      for (const name of [...this.#removed.keys()]) if (isChild(name)) this.#removed.delete(name);
    });
  }

  // -------------------------------------------------------------------------------- of MemoryKv

  currentWal(directory: Directory): Wal {
    let wal = directory.wals.at(-1);
    if (
      wal === undefined ||
      wal.bytes > this.#writeBufferBytes ||
      (wal.records.length > 0 && this.random.next() < this.#rotateProbability)
    ) {
      wal = newWal();
      directory.wals.push(wal);
      while (directory.wals.length > 2) foldOldest(directory);
    }
    return wal;
  }

  #losePower(wal: Wal): void {
    let syncedCount = 0;
    wal.records.forEach((record, position) => {
      if (record.synced) syncedCount = position + 1;
    });
    const atRisk = wal.records.length - syncedCount;
    const kept = syncedCount + Math.floor(this.random.next() * (atRisk + 1));
    wal.records.splice(kept);
  }
}

class MemoryKv implements OrderedKv {
  readonly #disk: MemoryKvDisk;
  readonly #directory: Directory;
  /** Acknowledged state, as readers of this handle see it. */
  #live: Tree;
  #liveBase: Tree;
  /** Given but not complete, in order. */
  readonly #writes: { ready: boolean; finish: () => void }[] = [];
  #broken = false;
  #closed = false;
  readonly #bootId: number;

  constructor(disk: MemoryKvDisk, directory: Directory) {
    this.#disk = disk;
    this.#directory = directory;
    this.#live = visible(directory);
    this.#liveBase = directory.base;
    this.#bootId = disk.bootId;
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    if (this.#closed) throw new Error('the handle is closed');
    if (this.#disk.noDescriptors) throw noDescriptors();
    return copy(this.#current().get(toText(key)));
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const gone = this.#gone() ?? this.#unread();
    if (gone !== undefined) return gone;
    // A read on a worker thread sees the state of its start or of its end, or between.
    const early = this.#disk.random.next() < 0.5 ? this.#current().clone() : undefined;
    const name = toText(key);
    return this.#disk.later(() => copy((early ?? this.#current()).get(name)));
  }

  range(range: KvRange): Promise<readonly KvPair[]> {
    const gone = this.#gone() ?? this.#unread();
    if (gone !== undefined) return gone;
    const tree = this.#current().clone();
    return this.#disk.later(() => collect(tree, range));
  }

  snapshot(): KvSnapshot {
    if (this.#closed) throw new Error('the handle is closed');
    const tree = this.#current().clone();
    let isClosed = false;
    return {
      range: (range) =>
        this.#gone() ??
        this.#disk.later(() => {
          if (isClosed) throw new Error('Snapshot is not open: cannot use snapshot after close()');
          return collect(tree, range);
        }),
      close: () => {
        isClosed = true;
        return this.#disk.later(() => undefined);
      },
    };
  }

  checkpoint(): Promise<KvSnapshot> {
    const snapshot = this.snapshot();
    return this.#disk.later(() => snapshot);
  }

  batch(operations: readonly KvOperation[], options: { readonly sync: boolean }): Promise<void> {
    const gone = this.#gone();
    if (gone !== undefined) return gone;
    if (this.#broken) {
      return this.#disk.later(() => {
        throw new KvFault('EIO', 'an earlier sync failed');
      });
    }
    const wal = this.#disk.currentWal(this.#directory);
    if (this.#disk.full) {
      wal.torn = true;
      return this.#disk.later(() => {
        throw new KvFault('ENOSPC', 'no space left on device');
      });
    }
    if (options.sync && this.#disk.failNextSync) {
      this.#disk.failNextSync = false;
      this.#broken = true;
      return this.#disk.later(() => {
        throw new KvFault('EIO', 'sync failed');
      });
    }
    const copies = operations.map(copyOperation);
    const bytes = copies.reduce(
      (sum, operation) =>
        sum + operation.key.length + (operation.type === 'put' ? operation.value.length : 0),
      0,
    );
    const record: WalRecord = {
      operations: copies,
      bytes,
      synced: false,
      acknowledged: false,
      doomed: wal.torn,
    };
    wal.records.push(record);
    wal.bytes += bytes;
    return this.#write(wal, record, options.sync);
  }

  close(): Promise<void> {
    const gone = this.#gone();
    if (gone !== undefined) return gone;
    this.#closed = true;
    return this.#disk.later(() => {
      this.#directory.open = false;
    });
  }

  #write(wal: Wal, record: WalRecord, sync: boolean): Promise<void> {
    return new Promise<void>((resolve) => {
      const write = {
        ready: false,
        finish: () => {
          record.acknowledged = true;
          for (const { key } of record.operations) {
            const replaced = this.#current().get(toText(key));
            if (replaced === undefined) this.#directory.previous.delete(toText(key));
            else this.#directory.previous.set(toText(key), replaced);
          }
          applyTo(this.#current(), record.operations);
          if (sync) for (const earlier of recordsUpTo(wal, record)) earlier.synced = true;
          resolve();
        },
      };
      this.#writes.push(write);
      void this.#disk.later(() => {
        write.ready = true;
        while (this.#writes[0]?.ready === true) this.#writes.shift()?.finish();
      });
    });
  }

  /** The live tree; taken anew when a fault was injected into the stored values. */
  #current(): Tree {
    if (this.#liveBase !== this.#directory.base) {
      this.#liveBase = this.#directory.base;
      this.#live = visible(this.#directory);
    }
    return this.#live;
  }

  /** A closed handle rejects; the handle of a dead process never answers. */
  #gone(): Promise<never> | undefined {
    if (this.#bootId !== this.#disk.bootId) return new Promise<never>(() => undefined);
    if (this.#closed) return Promise.reject(new Error('the handle is closed'));
    return undefined;
  }

  #unread(): Promise<never> | undefined {
    return this.#disk.noDescriptors ? Promise.reject(noDescriptors()) : undefined;
  }
}

function noDescriptors(): KvFault {
  return new KvFault('KV_NO_RESOURCES', 'too many open files');
}

/** A real copy: `slice` of a Buffer shares its bytes. */
function copy(value: Uint8Array | undefined): Uint8Array | undefined {
  return value === undefined ? undefined : new Uint8Array(value);
}
