// Mutants in consensus. All but the last are found by cores alone.

import type { Mutant } from './types.ts';

export const CONSENSUS_MUTANTS: readonly Mutant[] = [
  {
    name: 'forgetVote',
    level: 'raft',
    what: 'the vote is not written to the disk (paper §5.2: one vote in each term, for ever)',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/state.ts',
        replace: 'const persisted: HardState = { term, vote };',
        by: 'const persisted: HardState = { term, vote: undefined };',
      },
    ],
  },
  {
    name: 'voteWhileRecovering',
    level: 'raft',
    what: 'a node whose log is known to be damaged votes and campaigns',
    knownSeed: 1,
    edits: [
      { file: 'raft/core/election.ts', replace: 'return !state.recovering;', by: 'return true;' },
    ],
  },
  {
    name: 'commitOldTermByCounting',
    level: 'raft',
    what: 'a leader commits entries of earlier terms by counting (paper §5.4.2, Figure 8)',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/leader.ts',
        replace: '  if (state.termIndex.termAt(index) !== state.term) return;\n',
        by: '',
      },
    ],
  },
  {
    name: 'dropOwnTermNoop',
    level: 'raft',
    what: 'a new leader appends no entry of its own term, and its reads do not wait for one',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/leader.ts',
        replace: "  appendOwn(state, leader, {\n    kind: 'noop',",
        by: "  if (state.nowMs < 0) appendOwn(state, leader, {\n    kind: 'noop',",
      },
      {
        file: 'raft/core/leader.ts',
        replace: 'ownTermIndex: state.lastIndex + 1,',
        by: 'ownTermIndex: state.commitIndex,',
      },
    ],
  },
  {
    name: 'ackBeforeFsync',
    level: 'raft',
    what: 'a follower acknowledges entries before they are durable',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/follower.ts',
        replace:
          '    toBoot: message.fromBoot,\n    result: { accepted: true as const, matchIndex },\n  };\n',
        by: '    toBoot: message.fromBoot,\n    result: { accepted: true as const, matchIndex },\n  };\n  if (matchIndex >= 0) return state.reply(response);\n',
      },
    ],
  },
  {
    name: 'countSelfBeforeFsync',
    level: 'raft',
    what: 'a leader counts itself for entries that it has not made durable',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/leader.ts',
        replace: 'id === state.nodeId ? state.writes.durableIndex :',
        by: 'id === state.nodeId ? state.lastIndex :',
      },
      {
        file: 'raft/core/leader.ts',
        replace:
          "  leader.uncommitted.append(entry.index, entry.kind === 'commands' ? bytes : 0);\n",
        by: "  leader.uncommitted.append(entry.index, entry.kind === 'commands' ? bytes : 0);\n  advanceCommit(state, leader);\n",
      },
    ],
  },
  {
    name: 'truncateAlways',
    level: 'raft',
    what: 'a follower truncates its log although it has the same entries',
    knownSeed: 1,
    edits: [
      {
        file: 'raft/core/follower.ts',
        replace: 'if (!isCommitted && !isInLog) break;',
        by: 'if (!isCommitted) break;',
      },
      {
        file: 'raft/core/follower.ts',
        replace: '    const isInLog = state.termIndex.termAt(entry.index) === entry.term;\n',
        by: '',
      },
    ],
  },
  {
    name: 'staleAckAccepted',
    level: 'raft',
    what: 'acknowledgements of earlier boots and terms count',
    knownSeed: 7,
    edits: [
      {
        file: 'raft/core/term-check.ts',
        replace: '  if (!noteBoot(state, message)) return false;\n',
        by: "  if (message.kind === 'appendEntriesResponse') return message.term <= state.term;\n  if (!noteBoot(state, message)) return false;\n",
      },
      {
        file: 'raft/core/leader.ts',
        replace: '  if (message.toBoot !== state.bootId) return;\n',
        by: '',
      },
    ],
  },
  {
    name: 'readWithoutQuorum',
    level: 'raft',
    what: 'a leader answers reads without asking a quorum whether it still leads',
    knownSeed: 12,
    edits: [
      {
        file: 'raft/core/read-index.ts',
        replace: '  const { reads } = leader;\n  if (state.transfer',
        by: "  const { reads } = leader;\n  if (state.nowMs >= 0) {\n    completeRead(state, read, state.commitIndex);\n    return 'wait';\n  }\n  if (state.transfer",
      },
    ],
  },
  {
    name: 'noStickiness',
    level: 'raft',
    what: 'votes are granted although a leader was heard within the election timeout',
    knownSeed: 3,
    edits: [
      {
        file: 'raft/core/election.ts',
        replace: "  if (state.role === 'leader') return true;\n  if (state.stickySinceMs",
        by: '  if (state.nowMs >= 0) return false;\n  if (state.stickySinceMs',
      },
    ],
  },
  {
    name: 'lateTransferElects',
    level: 'raft',
    what: 'an election for a transfer overrides stickiness although the transfer is over',
    knownSeed: 11,
    edits: [
      {
        file: 'raft/core/transfer.ts',
        replace: '  const transferTerm = request.term - 1;\n  return endedTransfers',
        by: '  const transferTerm = request.term - 1;\n  return state.nowMs >= 0 || endedTransfers',
      },
    ],
  },
  {
    name: 'releaseBeforePersist',
    level: 'replica',
    what: 'messages leave before the write that they speak of',
    knownSeed: 2,
    edits: [
      {
        file: 'raft/node/persister.ts',
        replace: "    this.#queue.push({ kind: 'effect', effect, bytes });\n",
        by: "    this.#queue.push({ kind: 'effect', effect, bytes });\n    this.#deps.sendAfterPersist(effect.sendAfterPersist);\n",
      },
      {
        file: 'raft/node/persister.ts',
        replace:
          '      for (const effect of effects) this.#deps.sendAfterPersist(effect.sendAfterPersist);\n',
        by: '',
      },
    ],
  },
];
