// docs/safe-transactions.md quotes examples/marketplace, which test/sdk/marketplace compiles and runs.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, ROOT } from '../../support/pattern-pages.ts';

const FOLDER = 'examples/marketplace';
const BLOCKS = blocksOf('../safe-transactions.md');
const SOURCES = readdirSync(join(ROOT, FOLDER))
  .filter((name) => name.endsWith('.ts'))
  .map((name) => [`file: ${FOLDER}/${name}`, readFileSync(join(ROOT, FOLDER, name), 'utf8')]);

it('shows every TypeScript file of the marketplace word for word', () => {
  const shown = BLOCKS.filter(({ comment }) => comment.startsWith('file: '));
  expect(shown.map(({ comment, text }) => [comment, text]).sort()).toEqual(SOURCES.toSorted());
});

it('the marketplace is all formatted and checked', () => {
  const code = SOURCES.map(([, text]) => text).join('');
  expect(code).toContain('createWorkflow');
  expect(code).not.toMatch(/biome-ignore|lint-disable|@ts-/);
});
