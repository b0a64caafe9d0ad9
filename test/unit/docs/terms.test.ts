// Keeps out of the manual the uses of words that docs/reference/glossary.md rules out, and out of the first
// pages what only an upgrade needs.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';

const PAGES = ['docs', 'sdk/go/docs']
  .flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(
      (name) => `${folder}/${name}`,
    ),
  )
  .filter((path) => path.endsWith('.md'))
  .concat('README.md', 'sdk/go/README.md');

const TRANSACTION = '(?:workflow|transaction|saga|parent|child)';

/** The word to use, a retired use, and an example of that. */
const RETIRED: readonly (readonly [string, string, string])[] = [
  ['stuck', `\\b${TRANSACTION}s? (?:then |would )?stops?\\b`, 'the workflow then stops'],
  ['stuck', `(?<!force-)\\bstops? (?:the |a )?${TRANSACTION}s?\\b`, 'it stops the parent'],
  ['stuck', '\\*\\*stops\\b', '| **Stops.** |'],
  ['force-stopped', `(?<!force-)\\bstopped ${TRANSACTION}`, 'a stopped workflow'],
  ['force-stopped', '\\bstopped (?:it )?by force|\\bforced stop', 'it was stopped by force'],
  ['parked', '\\bparked \\(suspended|\\bsuspended a transaction', 'it is parked (suspended)'],
];

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** Code has the released names, which stay. */
function proseOf(page: string): string {
  return read(page)
    .replace(/^ *```.*?^ *```$|`[^`\n]*`/gms, '`')
    .replace(/\s+/g, ' ');
}

it.each(RETIRED)('the manual says "%s" instead of /%s/', (_word, source, example) => {
  const retired = new RegExp(source, 'gi');
  expect(example.match(retired)).toHaveLength(1);
  const uses = PAGES.flatMap((page) =>
    (proseOf(page).match(retired) ?? []).map((use) => `${page}: ${use}`),
  );
  expect(uses).toEqual([]);
});

const GUIDES = [
  ...['tutorial', 'concepts', 'safe-transactions', 'guarantees', 'workflows', 'changing-workflows'],
  ...['handlers', 'payments', 'gids-and-keys', 'schedules', 'patterns', 'testing-applications'],
].map((name) => `docs/${name}.md`);

it.each(['README.md', 'README.zh-CN.md', ...GUIDES])(
  '%s, which newcomers read, has no cluster version',
  (page) => {
    expect(read(page).replace(/\s+/g, ' ')).not.toContain('cluster version');
  },
);
