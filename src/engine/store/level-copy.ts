// Scratch copies and checkpoints of a LevelDB directory. LevelDB has no read-only mode: opening
// rewrites its log and deletes tables that the manifest does not name, which may be the last copy.

import {
  access,
  constants,
  copyFile,
  link,
  readdir,
  readFile,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join, resolve } from 'node:path';

/** Tables hold about 2 MiB, or one write buffer with the largest flush. */
export const TABLE_NAME = /^\d+[.](ldb|sst)$/;
export const LOG_NAME = /^\d+[.]log$/;
const COPIED_NAME = /^(CURRENT|MANIFEST-\d+|\d+[.]log)$/;
/** Only the first attempt has many files to link, so later ones rarely race with a compaction. */
const CHECKPOINT_ATTEMPTS_MAX = 100;

/** Fills the empty directory `scratch`. Tables are symlinked, so it needs little space. */
export async function copyLevel(original: string, scratch: string): Promise<void> {
  for (const name of await readdir(original)) {
    const from = resolve(original, name);
    if (COPIED_NAME.test(name)) await copyFile(from, join(scratch, name));
    else if (TABLE_NAME.test(name)) await symlink(from, join(scratch, linkName(name)));
    // The lock is shared, to detect a node running on the original. It is never written.
    else if (name === 'LOCK' && (await isWritable(from))) await symlink(from, join(scratch, name));
  }
}

/** Hard-links the tables into the empty `checkpoint`. LevelDB may compact meanwhile, not write. */
export async function linkCheckpoint(original: string, checkpoint: string): Promise<void> {
  const current = await readFile(join(original, 'CURRENT'), 'latin1');
  const manifestPath = join(original, current.trim());
  const seen = new Set<string>();
  for (let attempt = 0; attempt < CHECKPOINT_ATTEMPTS_MAX; attempt += 1) {
    const manifest = await readFile(manifestPath);
    const names = (await readdir(original)).filter((name) => !seen.has(name));
    for (const name of names) seen.add(name);
    const results = await Promise.allSettled(
      names.map((name) => copyOrLink(original, checkpoint, name)),
    );
    for (const result of results) if (result.status === 'rejected') ifAbsent(0)(result.reason);
    // Retries if the manifest has grown. LevelDB deletes a file only after a manifest edit, so
    // without one nothing is missing.
    if ((await stat(manifestPath)).size !== manifest.length) continue;
    await writeFile(join(checkpoint, current.trim()), manifest);
    await writeFile(join(checkpoint, 'CURRENT'), current);
    return;
  }
  throw new Error('LevelDB did not stop compacting for long enough');
}

async function copyOrLink(original: string, checkpoint: string, name: string): Promise<void> {
  const from = join(original, name);
  if (LOG_NAME.test(name)) await copyFile(from, join(checkpoint, name));
  else if (TABLE_NAME.test(name)) await link(from, join(checkpoint, linkName(name)));
}

/** LevelDB reads both extensions but writes only .ldb, so it never writes through a link. */
function linkName(table: string): string {
  return table.replace('.ldb', '.sst');
}

/** For `catch`: a missing file gives `value`. */
export function ifAbsent<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return value;
    throw error;
  };
}

function isWritable(path: string): Promise<boolean> {
  return access(path, constants.W_OK).then(
    () => true,
    () => false,
  );
}
