// Mutants of the bulk release after a restore, and of the search by which jobs find transactions.

import type { GuardMutant } from './guards.ts';

const RELEASE = 'unit/features/jobs/release.test.ts';
const SLEEPERS = 'engine/repairs/typed-workflows/sleepers.ts';

export const SLEEPER_GUARD_MUTANTS: readonly GuardMutant[] = [
  {
    name: 'bulkReleaseIgnoresTimer',
    what: 'a job releases a workflow that has woken in the old cluster',
    testFile: RELEASE,
    testName: 'whose sleep has ended',
    edits: [
      {
        file: SLEEPERS,
        replace: 'wakesMs <= (options.oldClusterStoppedMs ?? nowMs)',
        by: 'wakesMs < 0',
      },
    ],
  },
  {
    name: 'bulkReleaseIgnoresSignals',
    what: 'a job releases a waiting workflow although nobody has vouched for the signals',
    testFile: RELEASE,
    testName: 'a workflow that waits$',
    edits: [{ file: SLEEPERS, replace: 'options.includeWaiting !== true &&', by: 'false &&' }],
  },
  {
    name: 'searchIndexStartsTooEarly',
    what: 'a search misses a transaction that was stored in the millisecond in which the index began',
    testFile: 'unit/engine/queries/search-index.slow.test.ts',
    testName: 'in the millisecond in which the index began',
    edits: [
      {
        file: 'engine/state/terms.ts',
        replace: 'Math.floor(timeMs) + 1',
        by: 'Math.floor(timeMs)',
      },
    ],
  },
];
