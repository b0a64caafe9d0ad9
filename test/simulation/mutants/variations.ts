// No mutants, but let the simulator reach code that its small transactions would not.

import type { Variation } from './types.ts';

export const VARIATIONS: readonly Variation[] = [
  {
    // Every transaction is stored in parts, as large ones are.
    name: 'storeInParts',
    edits: [
      {
        file: 'engine/machine/machine.ts',
        replace: 'options.isLarge ?? isLarge',
        by: 'options.isLarge ?? (() => isLarge !== undefined)',
      },
    ],
  },
  {
    // Every target has tight limits, so that calls are held back and woken.
    name: 'limitTargets',
    edits: [
      {
        file: 'engine/execution/target-records.ts',
        replace: 'callsPerSecond: null, concurrency: null,',
        by: 'callsPerSecond: 20, concurrency: 2,',
      },
    ],
  },
  {
    // Each command has an entry of its own: the simulator's clock stands still while commands are executed.
    name: 'executeInSlices',
    edits: [
      {
        file: 'engine/replica/leader-execution.ts',
        replace: 'startedMs >= sliceMsMax',
        by: 'startedMs >= 0',
      },
    ],
  },
  {
    // The rules throw for some transactions, until they were parked for it.
    name: 'drivingFails',
    edits: [
      {
        file: 'engine/replica/replica.ts',
        replace: 'import { createPatterns }',
        by: "import { failingPatterns } from '../../../test/simulation/mutants/failing-patterns.ts';\nimport { createPatterns }",
      },
      {
        file: 'engine/replica/replica.ts',
        replace: 'patterns: createPatterns(),',
        by: 'patterns: failingPatterns(createPatterns()),',
      },
    ],
  },
];
