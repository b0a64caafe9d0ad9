// Mutants of the rules that keep credentials with the calls, and the accounts, that they are for.

import type { GuardMutant } from './guards.ts';

export const BORROWING_GUARD_MUTANTS: readonly GuardMutant[] = [
  {
    name: 'editHeadersInDoubt',
    what: 'a keyed call of unknown outcome gets other headers without force (RH4)',
    testFile: 'unit/engine/repairs/headers.test.ts',
    testName: 'gets other headers only by force',
    edits: [
      {
        file: 'engine/repairs/header-risks.ts',
        replace: 'key.sinceMs !== undefined && changed.length > 0',
        by: 'false',
      },
    ],
  },
  {
    name: 'operatorChoosesInputs',
    what: 'an operator records a response that later calls are made of (PR4)',
    testFile: 'unit/engine/execution/principals.test.ts',
    testName: 'only an admin records the result',
    edits: [{ file: 'engine/admin/repairs.ts', replace: 'shapesCalls === true', by: 'false' }],
  },
  {
    name: 'workerCallsAnyRecord',
    what: 'a worker sends a keyed call to whatever URL is on record',
    testFile: 'unit/client/typed-workflows/keyed-runs.test.ts',
    testName: 'the code calls http://bank',
    edits: [
      {
        file: 'client/typed-workflows/worker/attempt.ts',
        replace: 'routeOf(key.request) === routeOf(action)',
        by: 'true',
      },
    ],
  },
];
