// Writes a file atomically and durably, readable only by its owner, and never overwrites one.

import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { link, lstat, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { Failure, fileFailure } from './failure.ts';

/** `content` is not consumed unless the file can be written. @throws Failure */
export async function writeFileAtomically(
  path: string,
  content: string | AsyncIterable<string | Uint8Array>,
): Promise<void> {
  await refuseToReplace(path);
  const temporaryPath = `${path}.part-${randomBytes(4).toString('hex')}`;
  try {
    await writeFile(temporaryPath, content, { flag: 'wx', mode: 0o600, flush: true });
    // Unlike a rename, a hard link fails if the file was created meanwhile. The rename is the
    // fallback for file systems without hard links.
    await link(temporaryPath, path).catch(async () => {
      await refuseToReplace(path);
      await rename(temporaryPath, path);
    });
    syncFolder(dirname(path));
  } catch (error) {
    throw fileFailure(path, error);
  } finally {
    await rm(temporaryPath).catch(() => undefined);
  }
}

/** Windows rejects the fsync of a directory. */
export function syncFolder(path: string): void {
  if (process.platform === 'win32') return;
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/** @throws Failure if the file exists. */
export async function refuseToReplace(path: string): Promise<void> {
  if ((await lstat(path).catch(() => undefined)) === undefined) return;
  throw new Failure(
    'notPossible',
    'FILE_EXISTS',
    `${path} already exists, and will not be overwritten`,
  );
}
