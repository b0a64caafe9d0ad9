// Unit tests find the mutants of mutants/guards.ts. For the simulator, mutants.test.ts shows the same.

import { expect, test } from 'vitest';
import { GUARD_MUTANTS } from './mutants/guards.ts';
import { withMutant } from './mutate.ts';

test.each(GUARD_MUTANTS)('$name is found by $testFile', async ({ name, testFile, testName }) => {
  const errors = await withMutant(name, (mutated) => mutated.test(testFile, testName));
  expect(errors.flat().join()).toContain('AssertionError');
});

test.each([...new Set(GUARD_MUTANTS.map(({ testFile }) => testFile))])(
  'without a mutant, these tests of %s pass',
  async (file) => {
    const names = GUARD_MUTANTS.flatMap((one) => (one.testFile === file ? one.testName : []));
    const errors = await withMutant(undefined, (copy) => copy.test(file, names.join('|')));
    expect(errors.flat()).toEqual([]);
  },
);
