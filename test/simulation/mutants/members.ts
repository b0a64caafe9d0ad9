// Mutants in changing the members. Only the seeds in which the members change can find them.

import type { Mutant } from './types.ts';

export const MEMBER_MUTANTS: readonly Mutant[] = [
  {
    name: 'commitByNewVotersAlone',
    level: 'raft',
    what: 'in a joint configuration, a majority of the new voters is enough to commit (thesis §4.3)',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/quorum.ts',
        replace: 'if (configuration.outgoing.length === 0) return incoming;',
        by: 'if (configuration.outgoing.length >= 0) return incoming;',
      },
    ],
  },
  {
    name: 'electByNewVotersAlone',
    level: 'raft',
    what: 'in a joint configuration, a majority of the new voters is enough to be elected',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/quorum.ts',
        replace:
          'return hasMajority(configuration.voters, has) && hasMajority(configuration.outgoing, has);',
        by: 'return hasMajority(configuration.voters, has);',
      },
    ],
  },
  {
    name: 'leaveJointBeforeCommit',
    level: 'raft',
    what: 'a new leader ends a joint configuration without knowing that it is committed',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/members/change.ts',
        replace: 'if (!isConfigurationCommitted(state, leader)) return;',
        by: 'if (change !== undefined && !isConfigurationCommitted(state, leader)) return;',
      },
    ],
  },
  {
    name: 'stayJointAfterTakeover',
    level: 'raft',
    what: 'only the leader that has begun a joint configuration ends it',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/members/change.ts',
        replace: 'if (change === undefined && !isJoint(configuration)) return;',
        by: 'if (change === undefined) return;',
      },
    ],
  },
  {
    name: 'keepTruncatedConfiguration',
    level: 'raft',
    what: 'a configuration still counts after its entry was taken back',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/state.ts',
        replace: '    this.configurations.truncateFrom(index);\n',
        by: '',
      },
    ],
  },
  {
    name: 'removedBeforeCommit',
    level: 'raft',
    what: 'a node takes itself for removed as soon as the entry is in its log',
    knownSeed: 4,
    edits: [
      {
        file: 'raft/core/members/removal.ts',
        replace: 'state.configurations.at(state.commitIndex)',
        by: 'state.configuration',
      },
    ],
  },
];
