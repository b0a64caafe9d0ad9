// Checks of the simulator itself: runs repeat exactly, and variations of the program pass.

import { describe, expect, test } from 'vitest';
import { expectToPass } from './expect-to-pass.ts';
import { LEVELS } from './levels.ts';
import { withMutant } from './mutate.ts';
import { requestOf, runLevel } from './run-level.ts';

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
