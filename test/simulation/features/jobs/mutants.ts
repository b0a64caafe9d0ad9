// Mutants by which a job would repair a transaction twice.

import type { Mutant } from '../../mutants/types.ts';

export const JOB_MUTANTS: readonly Mutant[] = [
  {
    name: 'jobTouchesTwice',
    level: 'repair',
    what: "a former leader's step of a job counts although the next leader has made it too",
    knownSeed: 2,
    edits: [
      {
        file: 'features/jobs/commands.ts',
        replace: ' || job.cursor !== step.from',
        by: '',
      },
    ],
  },
];
