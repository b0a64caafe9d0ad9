// A scratch copy of a LevelDB directory, for those who must not change the original.
//
// LevelDB cannot only read. When it opens a directory, it rewrites its log, and deletes every table that its
// manifest does not name. After damage, these may be the last copy of the data.

import { access, constants, copyFile, readdir, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';

/** Tables hold about 2 MiB, or one write buffer with the largest flush. */
export const TABLE_NAME = /^\d+[.](ldb|sst)$/;
const COPIED_NAME = /^(CURRENT|MANIFEST-\d+|\d+[.]log)$/;

/** Fills the empty directory `scratch`. Tables are only linked, so it needs little room. */
export async function copyLevel(original: string, scratch: string): Promise<void> {
  for (const name of await readdir(original)) {
    const from = resolve(original, name);
    if (COPIED_NAME.test(name)) await copyFile(from, join(scratch, name));
    // LevelDB reads both endings, but writes only .ldb. So it never writes through a link, not even when it
    // uses the number of a table again that its manifest does not name.
    else if (TABLE_NAME.test(name))
      await symlink(from, join(scratch, name.replace('.ldb', '.sst')));
    // The lock is shared, so that a node which runs on the original is noticed. Nothing is written to it.
    else if (name === 'LOCK' && (await isWritable(from))) await symlink(from, join(scratch, name));
  }
}

function isWritable(path: string): Promise<boolean> {
  return access(path, constants.W_OK).then(
    () => true,
    () => false,
  );
}
