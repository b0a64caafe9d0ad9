// Mutants by which the cluster would misreport what a transaction has done, or undo too much.

import type { Mutant } from './types.ts';

const mutant = (
  name: string,
  what: string,
  knownSeed: number,
  ...edits: Mutant['edits']
): Mutant => ({ name, level: 'combined', what, knownSeed, edits });

export const COMBINED_MUTANTS: readonly Mutant[] = [
  mutant('keyFreedAtRollback', 'a concurrency key is passed on before the compensations (CK3)', 2, {
    file: 'engine/execution/concurrency-keys.ts',
    replace: 'if (!isFinal(status) || isFinal(before.state.status)) return;',
    by: "if ((!isFinal(status) && status !== 'aborting') || isFinal(before.state.status)) return;",
  }),
  mutant('queuedWorkflowRuns', 'a workflow takes its first step without its key (CK1)', 47, {
    file: 'engine/execution/typed-workflows/operations.ts',
    replace: 'if (mustQueue(context.state, created))',
    by: 'if (false)',
  }),
  mutant('replayRaisesVersion', 'a replay gives the same progress a new version', 31, {
    file: 'engine/execution/typed-workflows/draft.ts',
    replace: 'data === stored?.data',
    by: 'false',
  }),
  mutant('continuationDropsProgress', 'continue-as-new forgets the progress', 130, {
    file: 'engine/execution/typed-workflows/continuation.ts',
    replace: '{ ...definition.options, extensions }',
    by: '{ ...definition.options, extensions: { ...extensions, progress: undefined } }',
  }),
  mutant('startDropsSignal', 'a signal-with-start only starts the workflow (SW1)', 5, {
    file: 'engine/execution/typed-workflows/signal-with-start.ts',
    replace: 'recordSignal(context.table, awaitingCallback(created, at), signal, at)',
    by: '{ ...recordSignal(context.table, awaitingCallback(created, at), signal, at), after: awaitingCallback(created, at) }',
  }),
  mutant('endSwallowsSignal', 'a signal-with-start succeeds for an ended workflow (SW2)', 16, {
    file: 'engine/execution/typed-workflows/signal-with-start.ts',
    replace: 'if (isHeld(stored)) return HELD_ERROR;',
    by: "if (stored.state.status !== 'prepared') return { kind: 'success', gid: input.gid, status: stored.state.status, count: 0, waitResult: false };",
  }),
  mutant('doubtCountsAsNothing', 'a step in doubt is not reported (SD2)', 8, {
    file: 'engine/patterns/effects.ts',
    replace: '!mayHaveEffect(state) ||',
    by: "state.kind !== 'done' ||",
  }),
  mutant('previewOmitsAncestors', "a child's repair rolls back its parent unannounced (GU4)", 68, {
    file: 'engine/repairs/typed-workflows/family.ts',
    replace: 'affectedAncestors(family, stored)',
    by: 'affectedAncestors(family, stored).slice(0, 0)',
  }),
  mutant(
    'lastRestorePointWins',
    'a second restore point makes an expired key look new (OC1)',
    363,
    {
      file: 'engine/execution/restored-progress.ts',
      replace: 'restoreTimesOf(restorePoint)',
      by: 'restoreTimesOf(restorePoint).slice(-1)',
    },
  ),
  mutant('hidesUntakenSignals', 'an accepted signal is dropped silently', 16, {
    file: 'engine/patterns/typed-workflows/untaken-signals.ts',
    replace: ' || pending.has(row)',
    by: '',
  }),
  mutant('rollbackOvertakesPivot', 'a rollback does not wait for a pivot in doubt (PV1)', 2, {
    file: 'engine/patterns/typed-workflows/journal.ts',
    replace: 'const pivot = awaitedPivotRow(state);',
    by: 'const pivot = undefined;',
  }),
  mutant('parentIgnoresPivot', "a parent's debit is undone although its child has paid (PV2)", 68, {
    file: 'engine/execution/typed-workflows/child-reports.ts',
    replace: 'if (hasPivotChanged) draft.addDetails(join, { pivot });',
    by: '',
  }),
];
