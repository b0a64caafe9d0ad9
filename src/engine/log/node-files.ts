// The `Files` port on a real file system. It uses callbacks, because a FileHandle of
// node:fs/promises costs an extra event loop iteration per call.

import * as fs from 'node:fs';
import { performance } from 'node:perf_hooks';
import { deflateRaw } from 'node:zlib';
import { LogError } from './errors.ts';
import type { DeflateOptions, FileHandle, Files } from './ports.ts';

const OPEN_FLAGS = { create: 'wx+', write: 'r+', read: 'r' } as const;

/**
 * Writes up to this size are synchronous: copying into the page cache is faster than a thread
 * handoff. An fsync always goes to the thread pool.
 */
const SYNC_WRITE_BYTES_MAX = 64 * 1024;
/**
 * A synchronous write this slow was throttled by the kernel, so the thread pool writes for a while,
 * to keep the event loop free.
 */
const SLOW_WRITE_MS = 2;
const AVOID_SYNC_WRITES_MS = 500;

/** Until when writes go to the thread pool. Global, because all files share the disk. */
let diskBusyUntilMs = 0;

function writeSync(descriptor: number, bytes: Uint8Array, offset: number): number {
  const startedMs = performance.now();
  const written = fs.writeSync(descriptor, bytes, 0, bytes.length, offset);
  const endedMs = performance.now();
  if (endedMs - startedMs >= SLOW_WRITE_MS) diskBusyUntilMs = endedMs + AVOID_SYNC_WRITES_MS;
  return written;
}

/** Promisifies an operation that takes a callback. */
function call<Result>(
  start: (done: (error: Error | null, result?: Result) => void) => void,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    start((error, result) => {
      if (error === null) resolve(result as Result);
      else reject(error);
    });
  });
}

class NodeFileHandle implements FileHandle {
  readonly path: string;
  readonly #descriptor: number;

  constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
  }

  async writeAt(offset: number, bytes: Uint8Array): Promise<void> {
    let written = 0;
    if (bytes.length <= SYNC_WRITE_BYTES_MAX && performance.now() >= diskBusyUntilMs) {
      written = writeSync(this.#descriptor, bytes, offset);
    }
    while (written < bytes.length) {
      const from = written;
      // A write may end short, at a signal or a full disk; the next one then reports the error.
      const count = await call<number>((done) =>
        fs.write(this.#descriptor, bytes, from, bytes.length - from, offset + from, done),
      );
      if (count === 0) throw new LogError('LOG_INVARIANT', `wrote nothing to ${this.path}`);
      written += count;
    }
  }

  async readAt(offset: number, length: number): Promise<Uint8Array> {
    const bytes = Buffer.allocUnsafeSlow(length);
    let read = 0;
    while (read < length) {
      const from = read;
      const count = await call<number>((done) =>
        fs.read(this.#descriptor, bytes, from, length - from, offset + from, done),
      );
      if (count === 0) break;
      read += count;
    }
    return bytes.subarray(0, read);
  }

  readAtSync(offset: number, length: number): Uint8Array {
    const bytes = Buffer.allocUnsafeSlow(length);
    let read = 0;
    while (read < length) {
      const count = fs.readSync(this.#descriptor, bytes, read, length - read, offset + read);
      if (count === 0) break;
      read += count;
    }
    return bytes.subarray(0, read);
  }

  datasync(): Promise<void> {
    return call<undefined>((done) => fs.fdatasync(this.#descriptor, done));
  }

  async size(): Promise<number> {
    const stats = await call<fs.Stats>((done) => fs.fstat(this.#descriptor, done));
    return stats.size;
  }

  close(): Promise<void> {
    return call<undefined>((done) => fs.close(this.#descriptor, done));
  }
}

export class NodeFiles implements Files {
  readonly deflate = (bytes: Uint8Array, options: DeflateOptions): Promise<Uint8Array> =>
    call<Buffer>((done) => deflateRaw(bytes, options, done));

  async open(path: string, mode: 'create' | 'write' | 'read'): Promise<FileHandle> {
    const descriptor = await call<number>((done) => fs.open(path, OPEN_FLAGS[mode], 0o600, done));
    return new NodeFileHandle(path, descriptor);
  }

  rename(from: string, to: string): Promise<void> {
    return fs.promises.rename(from, to);
  }

  remove(path: string): Promise<void> {
    return fs.promises.unlink(path);
  }

  removeDirectory(path: string): Promise<void> {
    return fs.promises.rm(path, { recursive: true, force: true });
  }

  async makeDirectory(path: string): Promise<void> {
    await fs.promises.mkdir(path, { recursive: true, mode: 0o700 });
  }

  async list(path: string): Promise<readonly string[]> {
    try {
      return (await fs.promises.readdir(path)).sort();
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return [];
      throw error;
    }
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows rejects it, which is one reason why it is only for development.
    if (process.platform === 'win32') return;
    const descriptor = await call<number>((done) => fs.open(path, 'r', done));
    try {
      await call<undefined>((done) => fs.fsync(descriptor, done));
    } finally {
      await call<undefined>((done) => fs.close(descriptor, done));
    }
  }

  async freeBytes(path: string): Promise<number> {
    const stats = await fs.promises.statfs(path);
    return stats.bavail * stats.bsize;
  }
}
