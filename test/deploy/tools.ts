// Finds the programs of other projects with which the files of deploy/ and the neighbours of a node are tested.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

const INSTALLED = process.env['ASSENT_TOOLS'];
const FOLDERS = [
  ...(INSTALLED === undefined ? [] : [join(INSTALLED, 'bin')]),
  ...(process.env['PATH'] ?? '').split(delimiter),
  '/usr/sbin',
];

/** The path of a program. A test fails without it, because nobody would notice that it was skipped. */
export function tool(name: string): string {
  const path = FOLDERS.map((folder) => join(folder, name)).find((file) => existsSync(file));
  if (path !== undefined) return path;
  throw new Error(
    `the program ${name} is missing; test/deploy/install-tools.sh says how to get it`,
  );
}
