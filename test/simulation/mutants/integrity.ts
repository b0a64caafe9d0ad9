// Mutants by which a node trusts its store, its directory or the clocks, or reads without a bound.

import type { Mutant } from './types.ts';

export const INTEGRITY_MUTANTS: readonly Mutant[] = [
  {
    name: 'ignoreShadowChecksum',
    level: 'integrity',
    what: 'a stale value is believed when it is read',
    knownSeed: 12,
    edits: [
      {
        file: 'engine/store/shadow-sums.ts',
        replace: 'return shadow === undefined || this.#agrees([name, shadow], checksummed);',
        by: 'return true;',
      },
    ],
  },
  {
    name: 'backUpStaleValue',
    level: 'integrity',
    what: 'a stale value is copied into a backup',
    knownSeed: 20,
    edits: [
      {
        file: 'engine/store/verifying-reader.ts',
        replace: '    if (stale !== undefined) throw this.#damaged(stale);\n',
        by: '',
      },
    ],
  },
  {
    name: 'skipBootIdCheck',
    level: 'integrity',
    what: 'a restored node uses a boot id for the second time',
    knownSeed: 44,
    edits: [
      {
        file: 'engine/replica/start-check.ts',
        replace: "typeof sessionBoot === 'number' && sessionBoot >= bootId",
        by: 'false',
      },
      {
        file: 'engine/replica/start-check.ts',
        replace: 'if (sessionBoot >= bootId) {',
        by: 'if (false) {',
      },
    ],
  },
  {
    name: 'forgetTimeJump',
    level: 'integrity',
    what: 'a jump of cluster time is not recorded, so it counts for retention',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/machine/machine.ts',
        replace: 'recordTimeJump(state, position.timeJump);',
        by: ';',
      },
    ],
  },
  {
    name: 'followJumpAtOnce',
    level: 'integrity',
    what: 'cluster time follows a majority of the clocks at once, however far',
    knownSeed: 15,
    edits: [
      {
        file: 'raft/core/cluster-time.ts',
        replace: 'const JUMP_CONFIRMATION_MS = 15 * 60_000;',
        by: 'const JUMP_CONFIRMATION_MS = 0;',
      },
    ],
  },
  {
    name: 'dateByClusterTime',
    level: 'integrity',
    what: '`deliver_at` is judged by a cluster time that is ahead of the clocks',
    knownSeed: 30,
    edits: [
      {
        file: 'engine/scheduler/driver.ts',
        replace: 'if (earlyMs > 0) {',
        by: 'if (false) {',
      },
    ],
  },
  {
    name: 'ignoreReadBudget',
    level: 'integrity',
    what: 'one command reads all transactions that it is given, however large',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/execution/command-budget.ts',
        replace: 'this.#readBytes >= BATCH_BYTES_MAX',
        by: 'false',
      },
    ],
  },
];
