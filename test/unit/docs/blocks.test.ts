// No fenced block of the manual escapes its check, and quoted code is what its file has.
// test/deploy/docs-blocks has the checks that need a compiler or a program.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  type Block,
  blocksIn,
  checkOf,
  exampleBlocks,
  FRAGMENT_LINES_MAX,
  manualBlocks,
  manualPages,
  markerOf,
  placeOf,
  ROOT,
  RUN_ELSEWHERE,
} from '../../support/manual.ts';
import { excerptOf } from '../../support/pattern-pages.ts';

const BLOCKS = manualBlocks();
const placesOf = (isWrong: (block: Block) => boolean) => BLOCKS.filter(isWrong).map(placeOf);

it('finds the pages by itself', () => {
  expect(manualPages()).toEqual(
    expect.arrayContaining([
      ...['README.md', 'README.zh-CN.md', 'CONTRIBUTING.md', 'docs/reference/backup.md'],
      ...['sdk/go/docs/services.md', 'deploy/helm/assent/README.md', 'src/client/README.md'],
    ]),
  );
});

it('finds a block in any fence, also in a list, with the comments directly above it', () => {
  const page = [
    ...['<!-- far -->', '', '1. Item', '   ~~~go', '   a', '     b', '   ~~~'],
    ...[
      '<!-- context:',
      'c',
      '-->',
      '<!-- run -->',
      '````text title',
      '```',
      '````',
      '```rust',
      'd',
      '```',
    ],
  ];
  const blocks = blocksIn('page.md', page.join('\n'));
  expect(blocks).toMatchObject([
    { line: 5, comment: '', language: 'go', text: 'a\n  b\n' },
    { line: 13, comment: 'run', context: 'c', language: 'text', text: '```\n' },
    { line: 16, comment: '', language: 'rust', text: 'd\n' },
  ]);
  expect(blocks.map(checkOf)).toEqual(['go', 'not code', undefined]);
});

it('every `@example` of a doc comment is a block that is compiled', () => {
  const examples = exampleBlocks();
  const files = [...new Set(examples.map(({ page }) => page))];
  const sources = files.map((file) => readFileSync(join(ROOT, file), 'utf8')).join('');
  expect(files).toEqual(expect.arrayContaining(['src/client/client.ts', 'src/testing/index.ts']));
  expect(examples.map(checkOf)).toEqual(sources.match(/@example/g)?.map(() => 'typescript'));
  expect(BLOCKS).toEqual(expect.arrayContaining([...examples]));
});

it('every block has a language that is checked, or is marked as a fragment', () => {
  expect(placesOf((block) => checkOf(block) === undefined)).toEqual([]);
});

it(`a fragment has at most ${FRAGMENT_LINES_MAX} lines, and says why it is not checked`, () => {
  const isWrong = (block: Block) =>
    block.text.trimEnd().split('\n').length > FRAGMENT_LINES_MAX ||
    markerOf(block, 'fragment') === '';
  expect(placesOf((block) => checkOf(block) === 'fragment' && isWrong(block))).toEqual([]);
});

// The interactive zsh of macOS passes a comment on as arguments, and runs what follows a `;` in it.
it('no command that a new reader copies has a comment', () => {
  const firstPages =
    /^(?:README|CONTRIBUTING|sdk\/|examples\/|docs\/(?:install|tutorial|safe-transactions)\.)/;
  const hasComment = ({ page, language, text }: Block) =>
    firstPages.test(page) &&
    language === 'sh' &&
    /(?:^|\s)#/.test(text.replace(/'[^']*'|"[^"]*"/g, 'TEXT'));
  expect(placesOf(hasComment)).toEqual([]);
});

// With an empty argument, npm would pack the reader's own project.
it('`npm pack` stops if ASSENT is not set', () => {
  const packs = ({ text }: Block) => /^npm pack .*ASSENT/m.test(text);
  expect(placesOf(packs)).not.toEqual([]);
  expect(placesOf((block) => packs(block) && !/ASSENT:\?/.test(block.text))).toEqual([]);
});

it.each(Object.entries(RUN_ELSEWHERE))('%s exists, and has blocks to run', (test, runs) => {
  expect(existsSync(join(ROOT, test))).toBe(true);
  expect(placesOf(runs)).not.toEqual([]);
});

it('excerpts and files of the repository are quoted word for word', () => {
  expect.hasAssertions();
  for (const block of BLOCKS) {
    const [source, name = ''] = markerOf(block, 'excerpt')?.split(' ') ?? [];
    if (source !== undefined) expect(block.text, placeOf(block)).toBe(excerptOf(source, name));
    const file = markerOf(block, 'file');
    if (file?.startsWith('examples/'))
      expect(block.text, placeOf(block)).toBe(readFileSync(join(ROOT, file), 'utf8'));
  }
});
