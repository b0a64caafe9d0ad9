// Programs keep working: whatever a release has offered is still there. Additions need no change here.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SURFACES } from '../helpers/surface.ts';

const ROOT = join(import.meta.dirname, '../..');
const FIXTURES = join(ROOT, 'test/fixtures');
const RELEASES = readdirSync(FIXTURES).filter((name) => name.startsWith('surface-'));

it.each(Object.entries(SURFACES))('nothing of the %s is removed', async (kind, namesOf) => {
  const golden = RELEASES.flatMap((release) =>
    readFileSync(join(FIXTURES, release, `${kind}.txt`), 'utf8')
      .trimEnd()
      .split('\n'),
  );
  expect(golden.length).toBeGreaterThan(50);
  const offered = new Set(await namesOf(ROOT));
  expect(golden.filter((name) => !offered.has(name))).toEqual([]);
});
