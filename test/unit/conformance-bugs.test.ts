// A change of an SDK or of a case's title must not leave a planted bug behind.

import { expect, it } from 'vitest';
import { BUGS } from '../conformance/bugs.ts';
import { CASES } from '../conformance/cases/index.ts';
import { edited } from '../conformance/lib/sdks.ts';

it.each(BUGS)('$what: its place and its case exist', (bug) => {
  expect(() => edited(bug)).not.toThrow();
  expect(CASES.has(bug.caughtBy)).toBe(true);
});
