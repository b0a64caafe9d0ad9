// Writes the files that the CLI generates for a cluster, as in `assent init`. Only their owner can
// read new files.

import { randomBytes } from 'node:crypto';
import {
  chmod,
  chown,
  lstat,
  mkdir,
  readdir,
  realpath,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { syncFolder } from '../atomic-file.ts';
import { Failure, fileFailure } from '../failure.ts';

/** File contents by relative path. */
export type Files = Readonly<Record<string, string>>;

export async function exists(path: string): Promise<boolean> {
  return (await lstat(path).catch(() => undefined)) !== undefined;
}

function temporaryPath(path: string): string {
  return `${resolve(path)}.part-${randomBytes(4).toString('hex')}`;
}

/** Writes the files durably into a new folder. */
async function writeTree(root: string, files: Files): Promise<void> {
  const folders = new Set([root]);
  for (const [name, text] of Object.entries(files)) {
    const file = join(root, name);
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    const mode = name.endsWith('.sh') ? 0o700 : 0o600;
    await writeFile(file, text, { flag: 'wx', mode, flush: true });
    folders.add(dirname(file)).add(dirname(dirname(file)));
  }
  for (const folder of folders) syncFolder(folder);
}

/** The folder appears with all its files, or not at all. */
async function createAbsent(path: string, files: Files): Promise<void> {
  const part = temporaryPath(path);
  await mkdir(dirname(part), { recursive: true });
  try {
    await writeTree(part, files);
    // The rename fails if a non-empty folder has appeared meanwhile.
    await rename(part, path);
    syncFolder(dirname(part));
  } finally {
    await rm(part, { recursive: true, force: true }).catch(() => undefined);
  }
}

/**
 * Writes into an existing empty folder. Renaming another one over it is not an option: it may be a
 * working directory, a mount point or a link.
 */
async function fillEmpty(path: string, files: Files, notEmpty: Failure): Promise<void> {
  // The fixed name acts as a lock: the `mkdir` of a concurrent `assent init` fails.
  const part = join(path, 'unfinished');
  await mkdir(part, { mode: 0o700 });
  try {
    if ((await readdir(path)).length > 1) throw notEmpty;
    // Only the owner of a folder may do this. The files are private in any case.
    await chmod(path, 0o700).catch(() => undefined);
    await writeTree(part, files);
    for (const name of await readdir(part)) await rename(join(part, name), join(path, name));
    syncFolder(path);
  } finally {
    await rm(part, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** The folder may exist if it is empty. A full disk leaves no file in it. @throws Failure */
export async function createFolder(path: string, files: Files, hint: string): Promise<void> {
  const message = `${path} is not empty, and will not be overwritten`;
  const notEmpty = new Failure('notPossible', 'FILE_EXISTS', message, hint);
  try {
    const found = await stat(path).catch((error: unknown) => {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'ENOENT') throw error;
    });
    if (found === undefined) await createAbsent(path, files);
    else if (!found.isDirectory()) throw new Error('it is a file, not a folder');
    else if ((await readdir(path)).length > 0) throw notEmpty;
    else await fillEmpty(path, files, notEmpty);
  } catch (error) {
    throw fileFailure(path, error);
  }
}

/**
 * Replaces a file atomically. It keeps its owner and mode, so that a node can still read it.
 * @throws Failure
 */
export async function replaceInPlace(path: string, text: string): Promise<void> {
  let part: string | undefined;
  try {
    const real = await realpath(path);
    const { uid, gid, mode } = await stat(real);
    part = temporaryPath(real);
    await writeFile(part, text, { flag: 'wx', mode: 0o600, flush: true });
    await chown(part, uid, gid);
    await chmod(part, mode);
    await rename(part, real);
    syncFolder(dirname(real));
  } catch (error) {
    throw fileFailure(path, error);
  } finally {
    if (part !== undefined) await rm(part, { force: true }).catch(() => undefined);
  }
}

/**
 * Writes all files before it replaces the first, so that a full disk changes nothing.
 * @throws Failure
 */
export async function replaceFiles(folder: string, files: Files): Promise<void> {
  const parts = Object.entries(files).map(([name, text]) => {
    const path = join(folder, name);
    return { path, text, part: temporaryPath(path) };
  });
  try {
    for (const { part, text } of parts)
      await writeFile(part, text, { flag: 'wx', mode: 0o600, flush: true });
    for (const { part, path } of parts) await rename(part, path);
  } catch (error) {
    throw fileFailure(folder, error);
  } finally {
    for (const { part } of parts) await rm(part, { force: true }).catch(() => undefined);
  }
}
