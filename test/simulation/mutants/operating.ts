// Mutants that show only when whole nodes are added, removed or upgraded, or when a day has passed.

import type { Mutant } from './types.ts';

export const OPERATING_MUTANTS: readonly Mutant[] = [
  {
    name: 'doneWhileJoint',
    level: 'cluster',
    what: 'a change of members is called done while its configuration is still joint',
    knownSeed: 6,
    edits: [
      {
        file: 'engine/members/leader-steps.ts',
        replace: 'if (isJoint(configuration) || !isStillValid()) return AWAITING_COMMIT;',
        by: '',
      },
    ],
  },
  {
    name: 'stateWithoutMembers',
    level: 'cluster',
    what: 'the state, and so its copies for other nodes, keep the members with which the cluster began',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/replica/replicated-machine.ts',
        replace: '{ configuration: entry.configuration }',
        by: '{}',
      },
    ],
  },
  {
    name: 'finalizeWithOldNode',
    level: 'cluster',
    what: 'an upgrade is finalized although a node still has the old program',
    knownSeed: 58,
    edits: [
      {
        file: 'engine/members/leader-steps.ts',
        replace: 'clusterVersionMax < version',
        by: 'false',
      },
    ],
  },
  {
    name: 'retainFromCreation',
    level: 'cluster',
    what: 'retention counts from the beginning of a transaction, not from its end',
    knownSeed: 8,
    edits: [
      {
        file: 'engine/execution/index-keys.ts',
        replace: 'endedMs(state) + definition.retentionMs',
        by: 'state.createTimeMs + definition.retentionMs',
      },
    ],
  },
];
