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
    knownSeed: 4,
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
    knownSeed: 1,
    edits: [
      {
        file: 'engine/history/upkeep.ts',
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
        file: 'engine/machine/transaction-table.ts',
        replace: 'this.#records(gid) ?? this.#historyRecords(gid)',
        by: 'this.#records(gid)',
      },
    ],
  },
  {
    name: 'recordsHiddenDuringFlush',
    level: 'history',
    what: 'records cannot be read while they are being flushed',
    knownSeed: 1,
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
        replace: '      writer.copy(stored, cursor.file.index.factsOf(cursor.block));\n',
        by: '',
      },
    ],
  },
  {
    name: 'ignoreBlockChecksums',
    level: 'history',
    what: 'a damaged block of a history file is believed',
    knownSeed: 35,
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
    knownSeed: 77,
    edits: [
      {
        file: 'engine/replica/history-horizon.ts',
        replace: "import { type Now, retentionTimeMs, timeJumpsOf } from '../machine/index.ts';",
        by: "import { type Now, retentionTimeMs } from '../machine/index.ts';\nconst timeJumpsOf = (_: unknown) => [];",
      },
    ],
  },
  {
    name: 'watermarkPassesArchive',
    level: 'history',
    what: 'retention deletes history that the archive has not written',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/replica/history-task.ts',
        replace: '    if (hasArchive(store.apply)) return config.purgeIntervalMs;\n',
        by: '',
      },
      {
        file: 'engine/machine/admin/history.ts',
        replace: 'hasArchive(context.state) ? 0 : untilMs',
        by: 'untilMs',
      },
    ],
  },
];
