// The pages about patterns show only code that runs, and its output. blocks.test.ts compares each excerpt,
// and guides.adapter.test.ts runs the other code.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { blocksOf, EXAMPLES_PAGE, pages, ROOT } from '../../support/pattern-pages.ts';

const MARKED = new Map([
  ['ts', /^(?:excerpt|runs): /],
  ['sh', /^run$/],
  ['text', /^prints$/],
]);

describe.each(pages())('%s', (page) => {
  const blocks = blocksOf(page);

  it('has no code that nothing tests', () => {
    for (const { language, comment, text } of blocks) {
      if (language === 'mermaid') continue;
      expect(comment, `${language}: ${text.slice(0, 60)}`).toMatch(MARKED.get(language) ?? /^$/);
    }
  });

  it('says of every curl what it prints', () => {
    blocks.forEach(({ comment }, at) => {
      if (comment === 'run') expect(blocks[at + 1]?.comment).toBe('prints');
    });
  });
});

it('examples/README.md shows the output of every example', () => {
  const outputs = blocksOf(EXAMPLES_PAGE).map(({ comment }) => comment);
  const examples = readdirSync(join(ROOT, 'examples/patterns')).filter((name) =>
    name.endsWith('.ts'),
  );
  for (const name of examples) expect(outputs).toContain(`output: examples/patterns/${name}`);
});
