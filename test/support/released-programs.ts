// With ASSENT_RELEASE=VERSION, tests run that release's programs on today's SDK. They change only by
// the upgrade steps of the changelog.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { type Block, blocksIn } from './manual.ts';
import { commitOf } from './releases.ts';

const ROOT = join(import.meta.dirname, '../..');

export const RELEASE = process.env['ASSENT_RELEASE'];

const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });

const OUTCOME = "outcome: { success: ['2xx'] }";

const UPGRADE_STEPS = [
  // After `waitResult`, a transaction that goes forward gets ONGOING.
  {
    file: 'examples/patterns/saga.ts',
    from: '!(error instanceof RefusedError)',
    to: "!(error instanceof RefusedError || (error as Error).name === 'OngoingError')",
  },
  {
    file: 'examples/README.md',
    from: /wait result not return success \((.*)\)/,
    to: '$1',
  },
  // A call with an idempotency key, and its compensation, must have an outcome.
  {
    file: 'examples/subscription/workflow.ts',
    from: 'compensate: {',
    to: `${OUTCOME}, $& ${OUTCOME},`,
  },
  ...['examples/subscription/subscription.test.ts', 'docs/reference/pivots.md'].map((file) => ({
    file,
    from: "idempotency: 'key',",
    to: `$& ${OUTCOME},`,
  })),
  {
    file: 'docs/reference/payments.md',
    from: "payload: {}, inputs: { charge: '/id' }",
    to: `$&, ${OUTCOME}`,
  },
];

function upgraded(file: string, text: string): string {
  return UPGRADE_STEPS.filter((step) => step.file === file).reduce(
    (result, { from, to }) => result.replace(from, to),
    text,
  );
}

/** Where the programs of this folder of the repository are. Call it outside a test. */
export function programsIn(folder: string): string {
  if (RELEASE === undefined) return join(ROOT, folder);
  const copy = realpathSync(mkdtempSync(join(tmpdir(), 'assent-release-')));
  afterAll(() => rmSync(copy, { recursive: true }));
  const input = execFileSync('git', ['archive', commitOf(RELEASE), folder], { cwd: ROOT });
  execFileSync('tar', ['-x', '-C', copy], { input });
  for (const file of new Set(UPGRADE_STEPS.map((step) => step.file))) {
    const path = join(copy, file);
    if (existsSync(path)) writeFileSync(path, upgraded(file, readFileSync(path, 'utf8')));
  }
  writeFileSync(join(copy, 'package.json'), '{ "type": "module" }');
  for (const name of ['src', 'node_modules']) symlinkSync(join(ROOT, name), join(copy, name));
  return join(copy, folder);
}

/** The release's pages that match the regular expression, as one text. */
export function pagesInRelease(release: string, pattern: string): string {
  const pages = git('grep', '-lE', pattern, commitOf(release), '--', '*.md');
  const textOf = (page: string) => upgraded(page.slice(page.indexOf(':') + 1), git('show', page));
  return pages.trim().split('\n').map(textOf).join('');
}

/** The blocks of the release's guides. CONTRIBUTING.md is about the source, which changes freely. */
export function blocksInRelease(release: string): readonly Block[] {
  const commit = commitOf(release);
  return git('ls-tree', '-r', '--name-only', commit)
    .split('\n')
    .filter((page) => /^(?:README|(?:docs|sdk|examples|src\/client)\/.*)\.md$/.test(page))
    .filter((page) => !/\/(?:deprecated|DESIGN)\.md$|^docs\/internals\//.test(page))
    .flatMap((page) => blocksIn(page, upgraded(page, git('show', `${commit}:${page}`))));
}
