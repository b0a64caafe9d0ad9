// Locks a file as LevelDB locks its own, so that each excludes the other. The file is not written.

import { constants, mkdtemp, open, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { Level } from 'level';
import { classify } from './level-kv.ts';

/** libuv's flag for a file that Windows shares with nobody. Node passes it on, but has no name for it. */
const UV_FS_O_EXLOCK = 0x1000_0000;

export type FileLock =
  | { readonly kind: 'held'; release(): Promise<void> }
  /**
   * Another process holds the lock. This cannot detect a second lock within one process: fcntl
   * grants that, and unlocks when the process closes any descriptor of the file.
   */
  | { readonly kind: 'taken' }
  /** The file cannot be written, or there is no space for the scratch directory. */
  | { readonly kind: 'unavailable' };

/** Creates the file if it is missing. The lock ends with the process, however that dies. */
export function lockFile(path: string): Promise<FileLock> {
  return process.platform === 'win32' ? openExclusively(path) : lockWithFcntl(path);
}

async function openExclusively(path: string): Promise<FileLock> {
  try {
    const handle = await open(path, constants.O_RDWR | constants.O_CREAT | UV_FS_O_EXLOCK);
    return { kind: 'held', release: () => handle.close() };
  } catch (error) {
    return { kind: (error as NodeJS.ErrnoException).code === 'EBUSY' ? 'taken' : 'unavailable' };
  }
}

/**
 * fcntl works across containers and on most network file systems. Node has no API for it, so this
 * opens an empty LevelDB whose LOCK file is a symlink to the file to be locked.
 */
async function lockWithFcntl(path: string): Promise<FileLock> {
  // A container may have no /tmp that can be written, and the data disk may be full.
  for (const parent of [tmpdir(), '/dev/shm', dirname(path)]) {
    const scratch = await mkdtemp(join(parent, 'assent-lock-')).catch(() => undefined);
    if (scratch === undefined) continue;
    try {
      await symlink(resolve(path), join(scratch, 'LOCK'));
      const db = new Level(scratch);
      await db.open();
      return { kind: 'held', release: () => db.close() };
    } catch (error) {
      if (classify(error) === 'KV_LOCKED') return { kind: 'taken' };
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
  }
  return { kind: 'unavailable' };
}
