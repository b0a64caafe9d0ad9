// No abuse case can get lost unnoticed.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const CASE_COUNT = 64;
/** The name of a test, also of one with a table. One that is skipped does not count. */
const NAME = /(?:\bit|\))\(\s*['"`]case (\d+): /g;

it('every number from 1 to 64 has a case', () => {
  const numbers = readdirSync(import.meta.dirname)
    .filter((name) => name.endsWith('.test.ts'))
    .flatMap((name) => [...readFileSync(join(import.meta.dirname, name), 'utf8').matchAll(NAME)])
    .map(([, number]) => Number(number));
  const all = Array.from({ length: CASE_COUNT }, (_, at) => at + 1);
  expect(all.filter((number) => !numbers.includes(number))).toEqual([]);
});
