// With ASSENT_RELEASE=VERSION, tests run the programs of that release's guides and examples on today's SDK.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { type Block, blocksIn } from './manual.ts';
import { commitOf } from './releases.ts';

const ROOT = join(import.meta.dirname, '../..');

export const RELEASE = process.env['ASSENT_RELEASE'];

const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });

/** Where the programs of this folder of the repository are. Call it outside a test. */
export function programsIn(folder: string): string {
  if (RELEASE === undefined) return join(ROOT, folder);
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
  const pages = git('grep', '-lE', pattern, commitOf(release), '--', '*.md');
  return pages
    .trim()
    .split('\n')
    .map((page) => git('show', page))
    .join('');
}

/** The blocks of the release's guides. CONTRIBUTING.md is about the source, which changes freely. */
export function blocksInRelease(release: string): readonly Block[] {
  const commit = commitOf(release);
  return git('ls-tree', '-r', '--name-only', commit)
    .split('\n')
    .filter((page) => /^(?:README|(?:docs|sdk|examples|src\/client)\/.*)\.md$/.test(page))
    .filter((page) => !/\/DESIGN\.md$|^docs\/internals\//.test(page))
    .flatMap((page) => blocksIn(page, git('show', `${commit}:${page}`)));
}
