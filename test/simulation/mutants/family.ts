// Mutants of long workflows: children, continueAsNew, optional steps, cleanups and repeatable signals.

import type { GuardMutant } from './guards.ts';
import type { Edit, Mutant } from './types.ts';

const CHECKPOINT = 'engine/execution/typed-workflows/checkpoint.ts';
const CHILDREN = 'engine/execution/typed-workflows/children.ts';
const REPORTS = 'engine/execution/typed-workflows/child-reports.ts';
const CONTINUATION = 'engine/execution/typed-workflows/continuation.ts';
const SLOTS = 'engine/execution/typed-workflows/signal-slots.ts';
const JOINS = 'engine/patterns/typed-workflows/children.ts';
const JOURNAL = 'engine/patterns/typed-workflows/journal.ts';
const RUN = 'client/typed-workflows/worker/run.ts';
const FLOW = 'client/typed-workflows/replay/flow.ts';

type Change = readonly [file: string, replace: string, by: string];

function editsOf(changes: readonly Change[]): readonly Edit[] {
  return changes.map(([file, replace, by]) => ({ file, replace, by }));
}

function mutant(name: string, knownSeed: number, what: string, ...changes: Change[]): Mutant {
  return { name, level: 'family', what, knownSeed, edits: editsOf(changes) };
}

export const FAMILY_MUTANTS: readonly Mutant[] = [
  mutant(
    'adoptEarlierChild',
    2,
    'a later run takes the child of an earlier one for its own',
    ['client/typed-workflows/steps/children.ts', "generation === 1 ? ''", "generation > 0 ? ''"],
    [
      CHILDREN,
      'if (row < firstRow) continue;',
      'if (row < firstRow || load(context, event.start.gid)) continue;',
    ],
  ),
  mutant('returnedChildStands', 2, 'a rollback lets a child succeed that has returned', [
    CHILDREN,
    'isUndoRequired ? cancelled(',
    'isUndoRequired && !child.state.lineage?.hasReturned ? cancelled(',
  ]),
  mutant('childSucceedsAtReturn', 2, 'a child is final before its parent commits', [
    CHECKPOINT,
    'if (state.lineage?.parent === undefined) draft.succeed();',
    'if (true) draft.succeed();',
  ]),
  mutant('parentFailsBeforeChild', 2, 'a rollback goes on while a child is being undone', [
    CHILDREN,
    'draft.addDetails(row, { isTold: true });',
    "draft.addDetails(row, { isTold: true });\n    if (isUndoRequired) draft.close(row, 'succeed');",
  ]),
  mutant('parentSucceedsBeforeChild', 2, 'a parent succeeds without making its children final', [
    'engine/execution/typed-workflows/draft.ts',
    ' && !hasOpenJoins(transaction);',
    ';',
  ]),
  mutant('childUndoneOutOfTurn', 2, 'a child that has returned is undone before later steps', [
    JOINS,
    '!hasReturned || isNextToUndo',
    'true',
  ]),
  mutant('committedChildUnnamed', 2, "a parent's error hides what a child has committed", [
    REPORTS,
    "status === 'failed' && leavesEffects(child)",
    'false',
  ]),
  mutant('orphanRunsOn', 5, 'the children of a parent that was stopped by force never end', [
    'engine/execution/transaction-table.ts',
    'saved.state.forced !== undefined && before?.state.forced === undefined',
    'false',
  ]),
  mutant('nextRunUndoesChild', 2, 'a rollback cancels the child of an earlier run', [
    CONTINUATION,
    '{ ...inherited, isCommitted: true }',
    '{ ...inherited, isUndoRequired: true }',
  ]),
  mutant('nextRunForgetsChild', 2, 'continueAsNew drops the children that are not final yet', [
    CONTINUATION,
    'return [[row, { ...inherited, isCommitted: true }]];',
    'return [];',
  ]),
  mutant('nextRunForgetsCompensation', 2, 'continueAsNew drops a compensation that is due', [
    CONTINUATION,
    'isCompensation(row.op) && progress.isUndoRequired',
    'false',
  ]),
  mutant('nextRunForgetsCleanup', 2, 'continueAsNew drops the cleanups', [
    CONTINUATION,
    'progress.details?.isCleanup === true',
    'false',
  ]),
  mutant('nextRunLosesSignals', 1, 'continueAsNew drops the signals that no wait has taken', [
    CONTINUATION,
    ', ...unconsumedSignals(ended)]',
    ']',
  ]),
  mutant('nextRunRepeatsSignal', 1, 'a repeated request gives the next run a signal again', [
    CONTINUATION,
    'takenSignals: consumedSignalsOf(ended)',
    'takenSignals: []',
  ]),
  mutant('sameBranchIdInNextRun', 2, "a barrier takes a later run's step for a repeat", [
    RUN,
    'generation === undefined ? task.name :',
    'true ? task.name :',
  ]),
  mutant('givenUpStepStands', 2, 'an optional step that was given up is never compensated', [
    'engine/execution/typed-workflows/draft.ts',
    "step?.status === 'failed' &&",
    "step?.status === 'failed' && !step.details?.isExhausted &&",
  ]),
  mutant('signalFillsTwoSlots', 2, 'a repeatable signal is delivered again when its request is', [
    'engine/execution/typed-workflows/signal.ts',
    'first?.branchId ?? freeSlot(draft, name, acceptsLateSignal)',
    'freeSlot(draft, name, acceptsLateSignal)',
  ]),
];

function guard(
  name: string,
  what: string,
  [file, testName]: readonly [file: string, testName: string],
  ...changes: Change[]
): GuardMutant {
  const testFile = `unit/client/typed-workflows/${file}.test.ts`;
  return { name, what, testFile, testName, edits: editsOf(changes) };
}

/** Those that unit tests find (guards.test.ts). */
export const FAMILY_GUARD_MUTANTS: readonly GuardMutant[] = [
  guard(
    'checkpointOfEarlierRun',
    'late copies of two requests make a workflow continue as new again',
    ['late-checkpoints', 'charges no month twice'],
    [CHECKPOINT, 'generation !== stored.state.lineage?.generation', 'false'],
  ),
  guard(
    'runOutlivesGeneration',
    'a run goes on with its old input in the next generation',
    ['late-checkpoints', 'gets the lease of the next one'],
    [RUN, 'this.#view !== undefined && generation !== this.#view.generation', 'false'],
  ),
  guard(
    'cleanupBeforeCompensation',
    'a cleanup overtakes the compensation that an earlier run has left',
    ['optional-steps', 'that an earlier run has given up'],
    [JOURNAL, ' && !isCleanup(row)', ''],
  ),
  guard(
    'adoptStranger',
    'a child replaces the transaction that has its gid',
    ['children.long', 'never adopts a transaction'],
    [CHILDREN, ' || load(context, gid) !== undefined', ''],
  ),
  guard(
    'cancelReturnedChild',
    'a child is cancelled although its parent has its result',
    ['children.long', 'cannot be cancelled or time out'],
    [
      'engine/execution/typed-workflows/cancellation.ts',
      "status === 'prepared' && !isRunning(stored.state)",
      'false',
    ],
  ),
  guard(
    'runningChildAwaitsTurn',
    'a child goes on paying while its parent is rolled back',
    ['children.long', 'is cancelled at once'],
    [JOINS, '!hasReturned || isNextToUndo', 'isNextToUndo'],
  ),
  guard(
    'catchFanOut',
    'a function goes on with half of a fan-out',
    ['children.long', 'even inside a catch'],
    [
      'client/typed-workflows/replay/fan-out.ts',
      'const failure = failureIn(error);',
      'return this.#resolve([]); const failure = failureIn(error);',
    ],
  ),
  guard(
    'earlierRunsResponseCounts',
    'the response to a call is recorded on a row of the next run',
    ['continue-as-new.slow', 'for that of another row'],
    [JOURNAL, 'generation !== transaction.state.lineage?.generation', 'false'],
    ['engine/scheduler/branch-call.ts', 'call.generation !== state.lineage?.generation', 'false'],
  ),
  guard(
    'renameHidesBehindOldName',
    'a renamed step runs again if its old name is still in the code',
    ['renames', 'although the old name is still in the code'],
    ['client/typed-workflows/replay/lookahead/lookahead.ts', 'bypassed.has(row)', 'false'],
  ),
  guard(
    'insertionTakenForRename',
    'an inserted step whose result the function checks stops the workflow',
    ['renames', 'must have a certain value'],
    [
      'client/typed-workflows/replay/lookahead/lookahead.ts',
      'placeholdersOf(workflow, likelyResults)',
      '[{ risk: {} }]',
    ],
    [
      'client/typed-workflows/replay/lookahead/lookahead.ts',
      'replay.isComplete && !isEarlyExit',
      'true',
    ],
  ),
  guard(
    'lostWaitSwallowsSignal',
    'a wait that has lost a race takes the next signal',
    ['continue-as-new.slow', 'would swallow the next one'],
    [FLOW, 'if (host.isPending(', 'if (false && host.isPending('],
  ),
  guard(
    'onceOnlySignalTwice',
    'a signal that arrives once is delivered to two runs',
    ['continue-as-new.slow', 'is not taken again by the next run'],
    [SLOTS, 'if (identity !== undefined)', 'if (isRepeatable && identity)'],
  ),
  guard(
    'giveUpSentKey',
    'an optional step is given up although its key may have been paid',
    ['optional-steps', 'may have reached the provider'],
    [CHECKPOINT, 'if (draft.progressOf(row)?.key?.sinceMs !== undefined) continue;', ''],
  ),
];
