// The pages of docs/patterns show only code and output of the examples. blocks.test.ts compares each excerpt.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { blocksOf, EXAMPLES_PAGE, pages, pageText, ROOT } from '../../support/pattern-pages.ts';

const MARKED = new Map([
  ['ts', /^excerpt: /],
  ['sh', /^run$/],
  ['text', /^prints$/],
]);

describe.each(pages())('docs/patterns/%s', (page) => {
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

  it('links to files that exist', () => {
    const links = [...pageText(page).matchAll(/\]\(([^)#]+)(?:#[^)]*)?\)/g)];
    for (const [, target = ''] of links) {
      expect(existsSync(join(ROOT, 'docs/patterns', target)), target).toBe(true);
    }
  });
});

it('examples/README.md shows the output of every example', () => {
  const outputs = blocksOf(EXAMPLES_PAGE).map(({ comment }) => comment);
  const examples = readdirSync(join(ROOT, 'examples/patterns')).filter((name) =>
    name.endsWith('.ts'),
  );
  for (const name of examples) expect(outputs).toContain(`output: examples/patterns/${name}`);
});
