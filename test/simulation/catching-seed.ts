// Finds a seed that catches a mutant. A change of the simulator's draws only makes the search longer.

import { expectToPass } from './expect-to-pass.ts';
import { definitionOf } from './levels.ts';
import type { Mutant } from './mutants/index.ts';
import { findMutant, type MutantFound, SEARCH_SEEDS } from './run-level.ts';

/** Searches on from the cached seed. @throws if no seed catches it, or that seed fails anyway. */
export async function catchMutant({ name, level, knownSeed }: Mutant): Promise<MutantFound> {
  const found = await findMutant(level, name, { first: knownSeed, count: SEARCH_SEEDS });
  if (found === undefined)
    throw new Error(`none of ${SEARCH_SEEDS} seeds from ${knownSeed} on finds ${name}`);
  // A seed that fails without the mutant proves nothing. The suites of fixed seeds run the first ones.
  if (found.seed > definitionOf(level).ciSeeds)
    await expectToPass(level, [{ first: found.seed, count: 1 }]);
  return found;
}
