// The simulator finds every mutant: a check that has never failed proves nothing.

import { expect, test } from 'vitest';
import { catchMutant } from './catching-seed.ts';
import { MUTANTS } from './mutants/index.ts';

test.each(MUTANTS)('$name is found ($level)', async (mutant) => {
  await expect(catchMutant(mutant)).resolves.toHaveProperty('invariant');
});
