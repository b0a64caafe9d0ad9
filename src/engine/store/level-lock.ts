// A file lock (fcntl), which works across containers and on most network file systems. Node has
// none, so an empty LevelDB is opened whose LOCK is a link to the file. The file is not written.

import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { Level } from 'level';
import { classify } from './level-kv.ts';

export type FileLock =
  | { readonly kind: 'held'; release(): Promise<void> }
  /**
   * Another process holds it. fcntl never refuses the holder, and unlocks on any close of the file.
   */
  | { readonly kind: 'taken' }
  /** The file cannot be written, or there is no space for the scratch directory. */
  | { readonly kind: 'unavailable' };

/** Creates the file if it is missing. The lock ends with the process, however that dies. */
export async function lockFile(path: string): Promise<FileLock> {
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
