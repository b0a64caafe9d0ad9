// The nodes have jobs at every level. They are used where an operator repairs transactions.

import { JOBS_ENGINE } from '../../../../src/features/jobs/engine.ts';
import { jobs } from '../../../../src/features/jobs/index.ts';
import type { SimulatedFeature } from '../../feature.ts';
import type { Scenario } from '../../scenario.ts';
import { JOB_MUTANTS } from './mutants.ts';
import { JobOperator } from './operator.ts';

const UNUSED: Scenario = { stats: {}, featureAt: () => JOBS_ENGINE, start: () => undefined };

export const FEATURE: SimulatedFeature = {
  machine: JOBS_ENGINE,
  combined: jobs,
  mutants: JOB_MUTANTS,
  scenario: ({ world, repairer }) =>
    repairer === undefined ? UNUSED : new JobOperator(world, repairer),
};
