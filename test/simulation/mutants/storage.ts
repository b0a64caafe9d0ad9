// Mutants in the log, in the store, and in how a leader executes above them.

import type { Mutant } from './types.ts';

export const STORAGE_MUTANTS: readonly Mutant[] = [
  {
    name: 'doneBeforeSync',
    level: 'replica',
    what: 'the log says that entries are durable when they are written, not when they are flushed',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/log/log-writer.ts',
        replace: 'async write(records: readonly LogRecord[])',
        by: 'async write(records: readonly LogRecord[], written: () => void = () => undefined)',
      },
      {
        file: 'engine/log/log-writer.ts',
        replace: '    await active.handle.writeAt(place.offset, batch.bytes);\n',
        by: '    await active.handle.writeAt(place.offset, batch.bytes);\n    written();\n',
      },
      {
        file: 'engine/log/segmented-log.ts',
        replace: 'async #write(records: readonly LogRecord[])',
        by: 'async #write(records: readonly LogRecord[], written?: () => void)',
      },
      {
        file: 'engine/log/segmented-log.ts',
        replace: 'await this.#deps.writer.write(records);',
        by: 'await this.#deps.writer.write(records, written);',
      },
      {
        file: 'engine/log/segmented-log.ts',
        replace: 'const write = this.#write(records);',
        by: 'const write = this.#write(records, done);',
      },
      { file: 'engine/log/segmented-log.ts', replace: 'if (!this.#hasFailed()) done();', by: '' },
    ],
  },
  {
    name: 'skipSlots',
    level: 'replica',
    what: 'term and vote are in the log alone, not in the file that survives its damage',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/log/segmented-log.ts',
        replace: 'else await Promise.all([write, slots.write({ hardState })]);',
        by: 'else await Promise.all([write, slots]);',
      },
    ],
  },
  {
    name: 'treatDamageAsTorn',
    level: 'replica',
    what: 'a node forgets that its log was damaged, and votes as if it had lost nothing',
    knownSeed: 28,
    edits: [
      { file: 'engine/log/recovery.ts', replace: '  state.recovering = info;\n', by: '' },
      {
        file: 'engine/log/recovery.ts',
        replace: "  await writer.write([{ kind: 'recovering', info }]);\n",
        by: '',
      },
    ],
  },
  {
    name: 'compactWithoutMark',
    level: 'replica',
    what: 'the log is compacted behind entries that the state does not hold durably',
    knownSeed: 7,
    edits: [
      {
        file: 'engine/log/segmented-log.ts',
        replace: 'if (index > durableStateIndex) {',
        by: 'if (index < 0) {',
      },
      {
        file: 'engine/replica/replica.ts',
        replace: '        if (this.#leadingTerm !== undefined) this.#remoteWaits.applied(entry);\n',
        by: '        this.compactBehind(entry.index);\n        if (this.#leadingTerm !== undefined) this.#remoteWaits.applied(entry);\n',
      },
    ],
  },
  {
    name: 'appliedIndexNotInBatch',
    level: 'replica',
    what: 'the index up to which the state is written is written after it, not with it',
    knownSeed: 71,
    edits: [
      {
        file: 'engine/store/flusher.ts',
        replace: '      await kv.batch([...batch.operations, ...bookkeeping], { sync: true });\n',
        by: '      await kv.batch(batch.operations, { sync: true });\n      await kv.batch(bookkeeping, { sync: true });\n',
      },
    ],
  },
  {
    name: 'flushPastDurableLog',
    level: 'replica',
    what: 'the state on the disk gets ahead of the log on the disk',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/store/flusher.ts',
        replace: 'while (this.#isOpen() && this.#deps.durableIndex() < applied.index) {',
        by: 'while (this.#isOpen() && applied.index < 0) {',
      },
    ],
  },
  {
    name: 'skipValueChecksum',
    level: 'replica',
    what: 'values that the disk has changed are believed',
    knownSeed: 175,
    edits: [
      {
        file: 'engine/store/verifying-reader.ts',
        replace: 'verifiedValue(key, checksummed)',
        by: 'checksummed.subarray(0, Math.max(0, checksummed.length - 4))',
      },
    ],
  },
  {
    name: 'noLedgerCheck',
    level: 'replica',
    what: 'a state is opened although flushes are missing in it',
    knownSeed: 14,
    edits: [
      {
        file: 'engine/store/audit.ts',
        replace:
          '(await auditFlushLog(kv, meta, expected.lastMark, config.pageKeysMax)) ??\n    compareWithLog(meta, expected)',
        by: 'undefined as StaleState | undefined',
      },
    ],
  },
  {
    name: 'filterForgets',
    level: 'replica',
    what: 'a node does not notice that a transaction is on its disk, and takes it for a new one',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/store/state-layers.ts',
        replace: '    else this.#records.add(key);\n',
        by: '',
      },
    ],
  },
  {
    name: 'flushWithoutIndexKeys',
    level: 'replica',
    what: 'a flush writes records, and none of the index keys that moved since the last one',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/store/state-layers.ts',
        replace: '    frozen.applyPendingMoves();\n',
        by: '',
      },
    ],
  },
  {
    name: 'loseEffectBetweenFlushes',
    level: 'replica',
    what: 'a record that changes while a flush runs is put among those that this flush has written already',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/store/state-layers.ts',
        replace: '    this.#active.set(key, { value, absentBelow }, before);',
        by: '    (this.#frozen ?? this.#active).set(key, { value, absentBelow }, before);',
      },
    ],
  },
  {
    name: 'forgetFirstMove',
    level: 'replica',
    what: 'of a name that moved several times between two flushes, the first place is forgotten',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/store/overlay.ts',
        replace: '    if (known !== undefined) {\n      known.after = after;',
        by: '    if (known !== undefined && name === undefined) {\n      known.after = after;',
      },
    ],
  },
  {
    name: 'compareAtAnotherIndex',
    level: 'replica',
    what: 'a node makes the checksum of its state a moment after the entry that asks for it',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/replica/state-comparison.ts',
        replace: '    this.#isReading = true;\n',
        by: '    this.#isReading = true;\n    await Promise.resolve();\n',
      },
    ],
  },
  {
    name: 'executeBeforeNoop',
    level: 'replica',
    what: 'a new leader executes commands before it has applied what earlier leaders appended',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/replica/replica.ts',
        replace: '    if (this.#leadingTerm === undefined) {\n      this.#execution.stopLeading();',
        by: '    if (this.#leadingTerm !== undefined) this.#execution.lead(this.#leadingTerm);\n    if (this.#leadingTerm === undefined) {\n      this.#execution.stopLeading();',
      },
    ],
  },
  {
    name: 'keepLeaderView',
    level: 'replica',
    what: 'a leader that is replaced keeps what it has executed and nobody committed',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/replica/replica.ts',
        replace: '      this.#execution.stopLeading();\n',
        by: '',
      },
    ],
  },
  {
    name: 'forgetOperationResult',
    level: 'replica',
    what: 'an operation that is committed twice runs twice',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/machine/machine.ts',
        replace: '    this.#sessions.remember(opId, result);\n',
        by: '',
      },
    ],
  },
];
