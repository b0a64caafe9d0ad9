// Notices that a data directory was copied or restored file by file, by the inode of its identity
// file.
//
// A copy may be out of date, and the only peer that could say so may be down. So it is marked, and
// the replica is careful with its vote (engine/replica/start-check.ts). A snapshot of a whole disk
// keeps its inodes: only peers notice that.

import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { IDENTITY_NAME, type Identity, NodeFiles } from '../../engine/log/index.ts';
import { COPY_MARK, clearMark, setMark } from '../../engine/replica/index.ts';

const HOME_NAME = 'identity.home';

/** To be called while the directory is claimed, and before it is opened. */
export async function markIfCopied(directory: string, { birthId }: Identity): Promise<void> {
  const files = new NodeFiles();
  const path = join(directory, HOME_NAME);
  // File systems reuse inodes at once, so the time of birth counts too.
  const { ino, birthtimeNs } = await stat(join(directory, IDENTITY_NAME), { bigint: true });
  const home = `${birthId} ${ino} ${birthtimeNs}\n`;
  const before = await readFile(path, 'utf8').catch(() => '');
  if (before === home) return;
  if (before.startsWith(`${birthId} `)) await setMark(files, directory, COPY_MARK);
  // It was reformatted, and what an earlier node has left says nothing about this one.
  else if (before !== '') await clearMark(files, directory, COPY_MARK);
  // A full disk must not stop the start. The next one tries again.
  await writeFile(path, home, { flush: true }).catch(() => undefined);
}
