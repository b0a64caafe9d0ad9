// Runs the first seeds of every level and all regressions, in one bundled process.
//
// The first failure ends it with exit code 1, and with the command that reproduces the run.

import { LEVELS } from './levels.ts';
import { withMutant } from './mutate.ts';
import { REGRESSIONS } from './regressions.ts';
import { describeFailure } from './report.ts';
import type * as Simulator from './run-level.ts';

const SEEDS = [1, 2];
/** This level is cheap, and is where the features meet. */
const MORE_COMBINED_SEEDS = Array.from({ length: 98 }, (_, at) => 3 + at);

const RUNS = [
  ...SEEDS.flatMap((seed) => LEVELS.map((level) => ({ level, seed }))),
  ...MORE_COMBINED_SEEDS.map((seed) => ({ level: 'combined', seed })),
  // A feature that was removed takes its level along.
  ...REGRESSIONS.filter(({ level }) => LEVELS.includes(level)),
];

async function runSample({ runLevel, requestOf }: typeof Simulator): Promise<number> {
  for (const { level, seed } of RUNS) {
    // Before the run, so that one that hangs is named.
    process.stdout.write(`${level} ${seed}: `);
    const result = await runLevel(level, requestOf(seed));
    if (result.failure !== undefined) {
      const report = describeFailure(result, { level, nodes: undefined, mutated: undefined });
      process.stdout.write(`${report.join('\n')}\n`);
      return 1;
    }
    process.stdout.write('ok\n');
  }
  process.stdout.write(`${RUNS.length} seeds ok\n`);
  return 0;
}

// The copy is deleted once it is loaded, so an interrupted run leaves nothing behind.
const simulator = await withMutant(undefined, (copy) =>
  copy.load<typeof Simulator>('simulation/run-level.ts'),
);
process.exitCode = await runSample(simulator);
