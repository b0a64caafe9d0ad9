// Mutants by which a call would be sent with a result that is not committed, or with other bytes than before.

import type { Mutant } from './types.ts';

export const RESULT_MUTANTS: readonly Mutant[] = [
  {
    name: 'compensatesBeforeResultIsCommitted',
    level: 'results',
    what: 'a compensation does not wait for the commit of the result that it takes',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/patterns/saga-results.ts',
        replace: "if (hasUncommittedResult(view, from)) return 'commit';",
        by: "if (isActionRow(row) && hasUncommittedResult(view, from)) return 'commit';",
      },
    ],
  },
  {
    name: 'lateResultChangesCompensation',
    level: 'results',
    what: "a former leader's result is given to a compensation that was already sent without it",
    knownSeed: 19,
    edits: [
      {
        file: 'engine/execution/advance.ts',
        replace:
          "dropsValues: state.status === 'aborting' && result.term !== term && !progress.key,",
        by: 'dropsValues: term < 0,',
      },
    ],
  },
];
