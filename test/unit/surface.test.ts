// No name is removed by accident. To remove a name, give the changelog its upgrade step, and run `npm run surface`.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { releasedNames, SURFACES } from '../support/surface.ts';

const ROOT = join(import.meta.dirname, '../..');

it.each(Object.entries(SURFACES))('nothing of the %s is removed', async (kind, namesOf) => {
  const golden = releasedNames(kind);
  expect(golden.length).toBeGreaterThan(50);
  const offered = new Set(await namesOf(ROOT));
  expect(golden.filter((name) => !offered.has(name))).toEqual([]);
});
