// For the commands that work on a node's data: reads the secret keys that decrypt a backup (in the
// `age` format), and finds backups in a folder.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../base/errors.ts';
import { IDENTITY_NAME } from '../../../engine/log/index.ts';
import { decodeTextFile } from '../../../shared/text-file.ts';
import { ConfigError } from '../../config/index.ts';

const BACKUP_NAME = /\.backup(\.gz)?(\.age)?$/;
/** A backup destination has the layout CLUSTER/backup/TIME.backup, so search two levels down. */
const DEPTH_MAX = 2;
const FOLDERS_MAX = 32;

/** Reads a file as `age-keygen` writes it. No message quotes its content. @throws ConfigError */
export async function readSecretKeys(path: string): Promise<readonly string[]> {
  if (/AGE-SECRET-KEY-/i.test(path))
    throw new ConfigError(['--identity takes the name of a file, and not the key itself']);
  const bytes = await readFile(path).catch((error: unknown) => {
    throw new ConfigError([`--identity ${path} cannot be read: ${messageOf(error)}`]);
  });
  const { Decrypter } = await import('age-encryption');
  const keys: string[] = [];
  for (const [at, line] of decodeTextFile(bytes).split('\n').entries()) {
    const key = line.trim();
    if (key === '' || key.startsWith('#')) continue;
    try {
      new Decrypter().addIdentity(key);
    } catch {
      throw new ConfigError([
        `--identity ${path}: line ${at + 1} is no secret key of age (AGE-SECRET-KEY-1…), or has a typo`,
      ]);
    }
    keys.push(key);
  }
  if (keys.length === 0) throw new ConfigError([`--identity ${path} has no key`]);
  return keys;
}

/** Finds the last backup by name. Undefined if there is none, or the folder is a data directory. */
export async function backupIn(folder: string, depth = 0): Promise<string | undefined> {
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => []);
  const names = entries.map(({ name }) => name).sort();
  if (names.some((name) => name === IDENTITY_NAME || /^(segment|state)-\d/.test(name)))
    return undefined;
  const here = names.findLast((name) => BACKUP_NAME.test(name));
  if (here !== undefined || depth === DEPTH_MAX) return here && join(folder, here);
  for (const { name } of entries.filter((one) => one.isDirectory()).slice(0, FOLDERS_MAX)) {
    const below = await backupIn(join(folder, name), depth + 1);
    if (below !== undefined) return below;
  }
  return undefined;
}
