// Mutants by which the history would lose a transaction, or forget it too early.

import type { Mutant } from './types.ts';

export const HISTORY_MUTANTS: readonly Mutant[] = [
  {
    name: 'historyFileNotSynced',
    level: 'history',
    what: 'a history file is named by a manifest before its content is durable',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/history/file-writer.ts',
        replace: '    await this.#handle.datasync();\n',
        by: '',
      },
    ],
  },
  {
    name: 'historyNameNotSynced',
    level: 'history',
    what: 'a history file is named by a manifest before its name is durable',
    knownSeed: 5,
    edits: [
      {
        file: 'engine/history/history.ts',
        replace: '    await this.folder.sync();\n',
        by: '',
      },
    ],
  },
  {
    name: 'deleteMergedFilesAtOnce',
    level: 'history',
    what: 'the inputs of a merge are deleted while the manifest still names them',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/history/compactor.ts',
        replace: '      history.replace(inputs, output);\n',
        by: '      history.replace(inputs, output);\n      await history.deleteRetired(history.manifest(watermarkMs));\n',
      },
    ],
  },
  {
    name: 'commandsIgnoreHistory',
    level: 'history',
    what: 'a gid in the history is taken for a new one',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/execution/transaction-table.ts',
        replace: 'this.#records(gid) ?? this.#historyRecords(gid)',
        by: 'this.#records(gid)',
      },
    ],
  },
  {
    name: 'largeRecordNotWritten',
    level: 'history',
    what: 'a large transaction is deleted when it ends, and gets no record',
    knownSeed: 13,
    edits: [
      {
        file: 'engine/execution/transaction-table.ts',
        replace: '    this.#enterHistory(before, after, records);\n',
        by: '    if (before !== undefined) this.remove(before);\n',
      },
    ],
  },
  {
    name: 'gidFilterAnswersForAllFiles',
    level: 'history',
    what: 'a gid in a file that the combined filter has not read is taken for a new one',
    knownSeed: 9,
    edits: [
      {
        file: 'engine/history/gid-filter.ts',
        replace: 'files : this.#uncoveredOf(files)',
        by: 'files : this.#uncoveredOf(NONE)',
      },
    ],
  },
  {
    name: 'recordsHiddenDuringFlush',
    level: 'history',
    what: 'records cannot be read while they are being flushed',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/store/state-layers.ts',
        replace: ' ?? this.#frozen?.records.get(key)',
        by: '',
      },
    ],
  },
  {
    name: 'mergeLosesBlock',
    level: 'history',
    what: 'a merge leaves out the blocks that it could copy',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/history/merge.ts',
        replace: '      writer.copy(stored, cursor.file.index.statsOf(cursor.block));\n',
        by: '',
      },
    ],
  },
  {
    name: 'ignoreBlockChecksums',
    level: 'history',
    what: 'a damaged block of a history file is believed',
    knownSeed: 9,
    edits: [
      {
        file: 'engine/history/block.ts',
        replace: 'checksumOfBlock(block) !== crc32(block.subarray(0, -CRC_BYTES))',
        by: 'false',
      },
    ],
  },
  {
    name: 'snapshotWithoutHistory',
    level: 'history',
    what: 'a snapshot lacks the history files',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/store/generation.ts',
        replace: 'this.#history.view()',
        by: 'this.#history.view([])',
      },
    ],
  },
  {
    name: 'watermarkIgnoresTimeJumps',
    level: 'history',
    what: 'a jump of the clocks counts for the retention of the history',
    knownSeed: 78,
    edits: [
      {
        file: 'engine/replica/history-horizon.ts',
        replace: "import { type Now, retentionTimeMs, timeJumpsOf } from '../execution/index.ts';",
        by: "import { type Now, retentionTimeMs } from '../execution/index.ts';\nconst timeJumpsOf = (_: unknown) => [];",
      },
    ],
  },
  {
    name: 'watermarkPassesArchive',
    level: 'history',
    what: 'retention deletes history that the archive has not written',
    knownSeed: 32,
    edits: [
      {
        file: 'engine/replica/history-task.ts',
        replace: '    if (hasArchive(store.apply)) return config.purgeIntervalMs;\n',
        by: '',
      },
      {
        file: 'engine/admin/history.ts',
        replace: 'hasArchive(context.state) ? 0 : untilMs',
        by: 'untilMs',
      },
    ],
  },
  {
    name: 'unreadableHistoryIsDamage',
    level: 'history',
    what: 'an error of the environment is taken for a damaged history file',
    knownSeed: 26,
    edits: [
      {
        file: 'engine/history/errors.ts',
        replace: 'if (error instanceof HistoryDamage) return',
        by: 'if (error instanceof Error) return',
      },
    ],
  },
  {
    name: 'unreadableStateIsDamage',
    level: 'history',
    what: 'a failed read of LevelDB leads to a rebuild',
    knownSeed: 24,
    edits: [
      {
        file: 'engine/store/verifying-reader.ts',
        replace: "if (kvErrorCode(error) === 'KV_CORRUPT') return",
        by: "if (kvErrorCode(error) !== 'KV_NO_RESOURCES') return",
      },
    ],
  },
  {
    name: 'historyDamageRebuildsState',
    level: 'history',
    what: 'a damaged history file costs the live state and the log',
    knownSeed: 35,
    edits: [
      {
        file: 'engine/store/generation.ts',
        replace: '      report(damaged);\n',
        by: "      this.#verifyingReader.failure(Object.assign(new Error(damaged.reason), { code: 'KV_CORRUPT' }), '');\n",
      },
    ],
  },
  {
    name: 'lostFileHasNoGids',
    level: 'history',
    what: 'a gid of a lost history file is taken for a new one',
    knownSeed: 17,
    edits: [
      {
        file: 'engine/history/history.ts',
        replace: 'this.#damaged.length === 0\n      ? undefined',
        by: 'this.#damaged.length >= 0\n      ? undefined',
      },
    ],
  },
  {
    name: 'repairDropsGaps',
    level: 'history',
    what: 'a repair replaces a file although no peer has supplied its gap',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/history/repair.ts',
        replace: '      if (page === undefined) return false;',
        by: '      if (page === undefined) break;',
      },
    ],
  },
  {
    name: 'damagedPeerSuppliesNothing',
    level: 'history',
    what: 'nodes that are damaged in different places wait for each other',
    knownSeed: 142,
    edits: [
      {
        file: 'engine/replica/history-peers.ts',
        replace: '    const { store } = this.#deps;\n    const { appliedIndex,',
        by: '    const { store } = this.#deps;\n    if (store.historyDamage().length > 0) return undefined;\n    const { appliedIndex,',
      },
    ],
  },
  {
    name: 'mergeOnlyEvenFiles',
    level: 'history',
    what: 'a large file among small ones stops their merges',
    knownSeed: 24,
    edits: [
      {
        file: 'engine/history/merge-policy.ts',
        replace: '    if (inputs.length > 1) return inputs;',
        by: '    const counts = backlog.map(({ index }) => index.transactionCount);\n    if (inputs.length > 1 && Math.max(...counts) <= 3 * Math.min(...counts)) return inputs;',
      },
    ],
  },
];
