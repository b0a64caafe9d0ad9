// Mutants by which a cluster trusts a quorum of copied directories.

import type { Mutant } from './types.ts';

export const COPY_MUTANTS: readonly Mutant[] = [
  {
    name: 'trustQuorumOfCopies',
    level: 'copies',
    what: 'a leader begins no quarantine, although a quorum of the nodes are copies',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/replica/copies.ts',
        replace: '!areQuorum([...this.#reports.values()], configuration)',
        by: 'true',
      },
    ],
  },
  {
    name: 'ignoreReportedCopies',
    level: 'copies',
    what: 'a leader that is no copy itself ignores the copies that its voters report',
    knownSeed: 6,
    edits: [
      {
        file: 'engine/replica/start-check.ts',
        replace: 'copies.recordReport(parseCopies(listed));',
        by: '',
      },
    ],
  },
];
