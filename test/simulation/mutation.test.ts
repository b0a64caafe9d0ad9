// Checks of the simulator itself: runs repeat exactly, mutants are found, old failures stay fixed.
//
// A mutant is tried only with its known seed. search.ts renews one that no longer finds it.

import { describe, expect, test } from 'vitest';
import { expectToPass } from './expect-to-pass.ts';
import { definitionOf, LEVELS } from './levels.ts';
import { MUTANTS } from './mutants/index.ts';
import { withMutant } from './mutate.ts';
import { REGRESSIONS } from './regressions.ts';
import { findMutant, requestOf, runLevel } from './run-level.ts';

describe('mutants', () => {
  test.each(MUTANTS)('$name is found ($level)', async ({ name, level, knownSeed }) => {
    const found = await findMutant(level, name, [{ first: knownSeed, count: 1 }]);
    const advice = `seed ${knownSeed} is stale. Renew it with: npm run sim:search -- ${name}\n`;
    expect(found, advice).toBeDefined();
  });

  // A seed would prove nothing if it failed anyway. The suites of fixed seeds run the first ones.
  const laterSeeds = LEVELS.flatMap((level) => {
    const known = MUTANTS.filter((each) => each.level === level).map((each) => each.knownSeed);
    const seeds = [...new Set(known)].filter((seed) => seed > definitionOf(level).ciSeeds);
    return seeds.length === 0 ? [] : { level, seeds };
  });
  test.each(laterSeeds)('without a mutant, the seeds $seeds pass ($level)', ({ level, seeds }) => {
    const ranges = seeds.map((first) => ({ first, count: 1 }));
    return expectToPass(level, ranges);
  });
});

describe('determinism', () => {
  // In the last run, steps throw. A stored stack trace would have other paths in the copy.
  test.each([...LEVELS.map((level) => [7, level] as const), [3, 'payments'] as const])(
    'seed %i gives the same trace, twice and in a bundled copy in a new process (%s)',
    async (seed, level) => {
      const { hash } = await runLevel(level, requestOf(seed));
      expect((await runLevel(level, requestOf(seed))).hash).toBe(hash);
      const words = ['--level', level, '--seed', String(seed), '--hash'];
      const { output } = await withMutant(undefined, (program) => program.run(words));
      expect(output.trim()).toBe(`${seed} ${hash}`);
    },
  );
});

describe('variations of the program', () => {
  test.each([
    ['storeInParts', 'every transaction is stored in parts, as large ones are'],
    [
      'drivingFails',
      'the rules throw for some transactions, which are parked and end all the same',
    ],
    ['limitTargets', 'every target holds calls back by its limits'],
    ['executeInSlices', 'each command has an entry of its own'],
  ])('%s: %s', async (variation) => {
    const ranges = [
      { first: 3, count: 1 },
      { first: 11, count: 3 },
    ];
    await expectToPass('replica', ranges, variation);
  });

  test('storeInParts: also for workflows that have children and continue as new', async () => {
    await expectToPass('family', [{ first: 2, count: 2 }], 'storeInParts');
  });
});

describe('regressions', () => {
  // The level of a feature goes with it.
  const present = REGRESSIONS.filter(({ level }) => LEVELS.includes(level));
  test.each(present)('seed $seed ($level) passes: $found', async ({ seed, level }) => {
    await expectToPass(level, [{ first: seed, count: 1 }]);
  });
});
