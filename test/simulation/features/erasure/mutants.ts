// Mutants by which an erasure would leave data, lose evidence, or let a transaction run again.

import type { Mutant } from '../../mutants/types.ts';

const file = 'engine/execution/erasure.ts';

export const ERASURE_MUTANTS: readonly Mutant[] = [
  {
    name: 'erasureLeavesNoTombstone',
    level: 'combined',
    what: 'an erased gid starts a new transaction',
    knownSeed: 198,
    edits: [{ file, replace: '  writeErasedTombstone(state, transaction);\n', by: '' }],
  },
  {
    name: 'erasureHidesNoRecord',
    level: 'combined',
    what: 'the history record of an erased transaction stays readable',
    knownSeed: 17,
    edits: [{ file, replace: 'Math.max(expiryMs, recordMs)', by: 'Math.min(0, recordMs)' }],
  },
  {
    name: 'erasureSkipsChildren',
    level: 'combined',
    what: 'the children of an erased workflow stay',
    knownSeed: 94,
    edits: [
      {
        file: 'features/erasure/family.ts',
        replace: '  yield* descendantsOf(reads, root, seen);\n',
        by: '',
      },
    ],
  },
  {
    name: 'erasureNeedsNoForce',
    level: 'combined',
    what: 'the only record of steps that stand is erased without force',
    knownSeed: 17,
    edits: [
      { file: 'features/erasure/commands.ts', replace: 'leavesSteps && !isForced', by: 'false' },
    ],
  },
];
