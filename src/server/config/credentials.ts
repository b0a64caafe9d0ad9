// Reads secret settings from systemd's credentials: files that are named like their setting.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeTextFile } from '../../shared/text-file.ts';
import { ConfigError } from './index.ts';
import { SETTINGS } from './schema.ts';

/** Returns values by setting path. An empty credential counts as unset. @throws ConfigError */
export function readCredentials(directory: string | undefined): ReadonlyMap<string, string> {
  const credentials = new Map<string, string>();
  if (!directory) return credentials;
  for (const [path, setting] of SETTINGS) {
    if (!('isSecret' in setting)) continue;
    try {
      const value = decodeTextFile(readFileSync(join(directory, path))).trim();
      if (value !== '') credentials.set(path, value);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        throw new ConfigError([`credential ${path} cannot be read: ${String(error)}`]);
    }
  }
  return credentials;
}
