// Mistakes that show only when an operator repairs transactions.

import type { Mistake } from './types.ts';

export const REPAIR_MISTAKES: readonly Mistake[] = [
  {
    name: 'cancelForgetsCallInFlight',
    level: 'repair',
    what: "an operator's abort of a saga compensates only the calls that are on record",
    knownSeed: 1,
    edits: [
      {
        file: 'engine/patterns/saga-compensation.ts',
        replace: ', NOTHING_KNOWN)',
        by: ', { ...NOTHING_KNOWN, drivenSinceAccepted: true })',
      },
    ],
  },
  {
    name: 'jobTouchesTwice',
    level: 'repair',
    what: "a former leader's step of a job counts although the next leader has made it too",
    knownSeed: 13,
    edits: [
      {
        file: 'engine/machine/directives/jobs.ts',
        replace: ' || job.cursor !== step.from',
        by: '',
      },
    ],
  },
];
