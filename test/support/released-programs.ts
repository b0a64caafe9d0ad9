// With ASSENT_RELEASE=VERSION, tests run that release's programs, unchanged, on today's SDK.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { commitOf } from './releases.ts';

const ROOT = join(import.meta.dirname, '../..');

export const RELEASE = process.env['ASSENT_RELEASE'];

/** Where 1.0.0-rc.3 and earlier releases have today's folders. */
const FORMER_FOLDERS: Readonly<Record<string, string>> = {
  'examples/patterns': 'examples',
  'test/sdk/host-application/app': 'test/host/app',
};

function folderInRelease(release: string, folder: string): string {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commitOf(release)}:${folder}`], {
    cwd: ROOT,
  });
  return status === 0 ? folder : (FORMER_FOLDERS[folder] ?? folder);
}

/** Where the programs of this folder of the repository are. Call it outside a test. */
export function programsIn(todaysFolder: string): string {
  if (RELEASE === undefined) return join(ROOT, todaysFolder);
  const folder = folderInRelease(RELEASE, todaysFolder);
  const copy = realpathSync(mkdtempSync(join(tmpdir(), 'assent-release-')));
  afterAll(() => rmSync(copy, { recursive: true }));
  const input = execFileSync('git', ['archive', commitOf(RELEASE), folder], { cwd: ROOT });
  execFileSync('tar', ['-x', '-C', copy], { input });
  writeFileSync(join(copy, 'package.json'), '{ "type": "module" }');
  for (const name of ['src', 'node_modules']) symlinkSync(join(ROOT, name), join(copy, name));
  return join(copy, folder);
}

/** The release's pages that match the regular expression, as one text. */
export function pagesInRelease(release: string, pattern: string): string {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  const pages = git('grep', '-lE', pattern, commitOf(release), '--', '*.md');
  return git('show', ...pages.trim().split('\n'));
}
