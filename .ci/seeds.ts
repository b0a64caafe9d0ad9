// A suite of fixed seeds for each level of the simulator. They are apart from suites.ts, because
// finding the levels loads the simulator, which would delay every start of Vitest.

import { definitionOf, LEVELS } from '../test/simulation/levels.ts';
import { SIMULATION } from './projects.ts';
import type { Suite } from './suite.ts';
import { SIMULATED } from './suites.ts';

/** The seconds of one seed. */
const SEED_SECONDS: Readonly<Record<string, number>> = {
  raft: 0.15,
  payments: 3,
  family: 5,
  combined: 0.3,
  health: 2,
};

export const FIXED_SEEDS = LEVELS.map(
  (level): Suite => ({
    name: `seeds-${level}`,
    seconds: 10 + Math.round(definitionOf(level).ciSeeds * (SEED_SECONDS[level] ?? 1)),
    projects: [SIMULATION],
    testNames: [`\\(.?${level}.?\\)`],
    files: ['test/simulation/seeds-1.test.ts', 'test/simulation/seeds-2.test.ts'],
    node: 24,
    ...SIMULATED,
  }),
);
