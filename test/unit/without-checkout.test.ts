// The manual can be followed with only the package, except where it rehearses on a local cluster.

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../support/pattern-pages.ts';

/** These are for contributors, or say how a result was measured. */
const OF_THE_SOURCE =
  /^docs\/(?:internals\/(?:architecture|testing|benchmarks|roadmap)|reference\/dtm)\.md$/;
const PAGES = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .map((path) => `docs/${path}`)
  .filter((path) => path.endsWith('.md') && !OF_THE_SOURCE.test(path));

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8').replace(/<!--.*?-->/gs, '');
}

function linksIn(page: string): readonly string[] {
  return [...read(page).matchAll(/\]\((?!\w+:|#)([^)#]+)/g)].map(([, path]) =>
    join(dirname(page), path!),
  );
}

it.each(PAGES)('%s has commands of a checkout only for a local cluster', (page) => {
  const blocks = read(page).matchAll(/^((?:.+\n)+)\n+ *```sh\n(.*\n)+? *```/gm);
  const unmarked = [...blocks]
    .map(([whole, before = '']) => ({ before, commands: whole.slice(before.length) }))
    // The install names the reader's clone, and runs in any folder.
    .map((block) => ({
      ...block,
      commands: block.commands.replace(/^npm pack --quiet "\$\{ASSENT:\?\}"$/m, ''),
    }))
    .filter(({ commands }) => /(?<![\w-])cluster\/|\bdist\/|\bnpm (?:run|ci|pack)\b/.test(commands))
    .filter(({ before }) => !/local\s+cluster/.test(before));
  expect(unmarked).toEqual([]);
});

it.each([...PAGES, 'examples/README.md'])('%s links only to files of the package', (page) => {
  const { files } = JSON.parse(read('package.json')) as { files: readonly string[] };
  const isPacked = (path: string) => files.some((one) => `${path}/`.startsWith(`${one}/`));
  expect(linksIn(page).filter((path) => !isPacked(path))).toEqual([]);
});

it("the client's README links only to files of its package", () => {
  expect(linksIn('src/client/README.md')).toEqual(['src/client/LICENSE']);
});
