// A change of an SDK or of a case's title must not leave a planted bug behind, or take a case from
// the thin SDKs.

import { expect, it } from 'vitest';
import { BUGS } from '../sdk/conformance/bugs.ts';
import { CASES } from '../sdk/conformance/cases/index.ts';
import { APPLICABLE } from '../sdk/conformance/cases/thin.ts';
import { edited } from '../sdk/conformance/lib/sdks.ts';
import { casesOf, SDKS, sdkNamed } from '../sdk/conformance/sdks/index.ts';

const PLANTED = Object.keys(SDKS)
  .map(sdkNamed)
  .flatMap((sdk) => sdk.bugs.map((bug) => ({ ...bug, sdk })));

it.each(PLANTED)('$what: its place and its case exist', (bug) => {
  expect(() => edited(bug)).not.toThrow();
  expect(casesOf(bug.sdk).has(bug.caughtBy)).toBe(true);
});

it('every bug belongs to an SDK', () => {
  expect(PLANTED.map(({ what }) => what)).toEqual(
    expect.arrayContaining(BUGS.map(({ what }) => what)),
  );
});

it('every entry in the list for thin SDKs selects a case', () => {
  const titles = [...CASES.keys()];
  expect(APPLICABLE.filter((start) => !titles.some((title) => title.startsWith(start)))).toEqual(
    [],
  );
});
