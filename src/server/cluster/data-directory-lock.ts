// Ensures one process per data directory. Opening the log repairs it and writes to it, so a second
// process must stop before that.
//
// It takes two locks, and both are released however the process dies. A lock on the
// file `node.lock` works across containers and machines. A name in Linux's abstract socket
// namespace, made of the directory's device and inode, also works for a directory that cannot be
// written, and within one process.

import { type FileHandle, open, readdir } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { lockFile } from '../../engine/store/index.ts';

export const LOCK_NAME = 'node.lock';

class DataInUseError extends Error {
  override readonly name = 'DataInUseError';
  readonly code = 'DATA_IN_USE';

  constructor(directory: string) {
    super(`node.dataDir ${directory} is in use by another process`);
  }
}

/** A process's exclusive lock on a data directory. */
export class DataDirectoryLock {
  readonly #releases: (() => Promise<void>)[] = [];

  /** With `createsNoFile`, a missing lock file is not created. @throws DataInUseError */
  static async acquire(directory: string, createsNoFile = false): Promise<DataDirectoryLock> {
    const directoryLock = new DataDirectoryLock();
    try {
      if (process.platform === 'linux') await directoryLock.#bindAbstractSocket(directory);
      await directoryLock.#lockFiles(directory, createsNoFile);
    } catch (error) {
      await directoryLock.release();
      throw error;
    }
    return directoryLock;
  }

  async release(): Promise<void> {
    for (const release of this.#releases.splice(0).reverse()) await release();
  }

  async #bindAbstractSocket(directory: string): Promise<void> {
    // While this handle is open, no other directory gets the inode, even if this one is deleted.
    const handle: FileHandle = await open(directory, 'r');
    this.#releases.push(() => handle.close());
    const { dev, ino } = await handle.stat({ bigint: true });
    const server = await listen(`\0assent-data-${dev}-${ino}`, directory);
    this.#releases.push(() => new Promise((resolve) => server.close(() => resolve())));
  }

  async #lockFiles(directory: string, createsNoFile: boolean): Promise<void> {
    const names = await readdir(directory);
    if (!createsNoFile || names.includes(LOCK_NAME)) {
      const lock = await lockFile(join(directory, LOCK_NAME));
      if (lock.kind === 'taken') throw new DataInUseError(directory);
      if (lock.kind === 'held') this.#releases.push(() => lock.release());
    }
    if (createsNoFile) return;
    // A node of version 0.8 locks only its LevelDB, in `state-N`, so check those locks too.
    for (const name of names.filter((one) => /^state-\d+$/.test(one))) {
      const lock = await lockFile(join(directory, name, 'LOCK'));
      if (lock.kind === 'taken') throw new DataInUseError(directory);
      if (lock.kind === 'held') await lock.release();
    }
  }
}

async function listen(name: string, directory: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      reject(error.code === 'EADDRINUSE' ? new DataInUseError(directory) : error);
    });
    server.listen(name, resolve);
  });
  server.unref();
  return server;
}
