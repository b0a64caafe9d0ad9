// Runs seeds for a test: the first that fails ends it, with the whole report as the message.

import { definitionOf, LEVELS } from './levels.ts';
import { withMutant } from './mutate.ts';
import { type Seeds, wordsFor } from './run-level.ts';
import type { Level } from './run-result.ts';

/** `variation`: one of mutants/variations.ts. */
export async function expectToPass(
  level: Level,
  ranges: readonly Seeds[],
  variation?: string,
): Promise<void> {
  await withMutant(variation, async (program) => {
    for (const seeds of ranges) {
      const { output, exitCode } = await program.run(wordsFor(level, seeds));
      const passed = /^seed \d+ {2}ok.*\n/gm;
      const count = output.match(passed)?.length ?? 0;
      if (exitCode !== 0 || count !== seeds.count) {
        throw new Error(`${count} of ${seeds.count} seeds passed\n${output.replace(passed, '')}`);
      }
    }
  });
}

/** One half of CI's seeds of each level. */
export function half(number: 1 | 2): (Seeds & { readonly level: Level })[] {
  return LEVELS.map((level) => {
    const { ciSeeds } = definitionOf(level);
    const middle = Math.ceil(ciSeeds / 2);
    return number === 1
      ? { level, first: 1, count: middle }
      : { level, first: middle + 1, count: ciSeeds - middle };
  });
}
