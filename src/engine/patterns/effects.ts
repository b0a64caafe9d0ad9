// What remains of a transaction that has failed, or will remain of one that is rolling back.
//
// Invariants
//   SD2. The outcome is `none` only if every step, also of its children, was never sent, was
//        refused, is compensated, or is declared read-only.

import {
  ALL_STEPS,
  type Effect,
  FROZEN,
  gidOfRun,
  isQueued,
  stepNameOf,
  type Transaction,
} from '../transaction/index.ts';
import { isFollowed } from './payments.ts';
import { hasChildPivot } from './pivots.ts';
import { mayHaveEffect, type Step, stepsOf } from './step-state.ts';
import { hasOpenJoins } from './typed-workflows/children.ts';
import { committedSteps } from './typed-workflows/journal.ts';

/** The longest list of effects, in a response and in the reports of one parent's children. */
export const EFFECTS_MAX = 100;

/** The steps that are done or in doubt, and that no due compensation undoes. */
export function remainingSteps(transaction: Transaction): readonly Step[] {
  return stepsOf(transaction).filter(({ state, undo }) => {
    if (!mayHaveEffect(state) || undo.kind === 'read_only') return false;
    if (!('row' in undo)) return true;
    const progress = transaction.state.branches[undo.row];
    // A provider may still reject a compensation that it has accepted.
    return !undo.isDue || hasChildPivot(progress) || isFollowed(progress);
  });
}

/** A list that would exceed `countMax` ends with an entry for all steps of the transaction. */
export function effectsOf(transaction: Transaction, countMax = EFFECTS_MAX): readonly Effect[] {
  const { gid, lineage } = transaction.state;
  const hasNamedSteps = transaction.definition.kind === 'typedWorkflow';
  const effects: Effect[] = [];
  if (lineage?.generation !== undefined)
    effects.push({ gid: gidOfRun(gid, lineage.generation - 1), step: ALL_STEPS, state: 'done' });
  for (const {
    branchId,
    state: { kind },
    undo,
  } of remainingSteps(transaction)) {
    const state = kind === 'done' ? kind : 'in_doubt';
    if (undo.kind === 'child')
      effects.push(...(undo.effects ?? [{ gid: undo.gid, step: ALL_STEPS, state }]));
    else effects.push({ gid, step: hasNamedSteps ? stepNameOf(branchId) : branchId, state });
  }
  const isComplete = !mayLackSteps(transaction) && lineage?.hasPaymentDifference !== true;
  if (effects.length <= countMax && isComplete) return effects;
  return [...effects.slice(0, countMax - 1), { gid, step: ALL_STEPS, state: 'in_doubt' }];
}

/** The client of a dtm workflow may record a step only after it has run. */
function mayLackSteps({ definition, state }: Transaction): boolean {
  const { forced, lineage, rollbackReason } = state;
  const isEndedByCluster =
    forced !== undefined || rollbackReason.startsWith(FROZEN.expiredWithoutCallback);
  const isStoppedClient = definition.kind === 'dtmWorkflow' && isEndedByCluster;
  return isStoppedClient || lineage?.mayLackSteps === true;
}

/** A child reports what remains of it only at its end, and a successor does the work again. */
export function outcomeOf(transaction: Transaction): 'none' | 'unknown' {
  if (transaction.state.lineage?.isRestarted === true) return 'unknown';
  return hasOpenJoins(transaction) || leavesSteps(transaction) ? 'unknown' : 'none';
}

/** Whether the rollback of a TCC or a dtm workflow leaves branches, all without a compensation. */
export function leavesOnlyUncompensated(transaction: Transaction): boolean {
  const { definition, state } = transaction;
  const mayOmitUndo = definition.kind === 'tcc' || definition.kind === 'dtmWorkflow';
  if (!mayOmitUndo || state.forced !== undefined || mayLackSteps(transaction)) return false;
  const steps = remainingSteps(transaction);
  return steps.length > 0 && steps.every(({ undo }) => undo.kind === 'none');
}

/** Whether anything remains, apart from the children that have yet to roll back. */
export function leavesSteps(transaction: Transaction): boolean {
  const isPartial =
    transaction.definition.kind === 'typedWorkflow' &&
    !isQueued(transaction) &&
    (transaction.state.forced !== undefined || committedSteps(transaction).length > 0);
  return isPartial || effectsOf(transaction).length > 0;
}

/** The branch ids of the remaining steps that no commit has made final. */
export function notUndone(transaction: Transaction, only?: 'keyed'): readonly string[] {
  return remainingSteps(transaction)
    .filter(({ isCommitted, isKeyed }) => !isCommitted && (isKeyed || only === undefined))
    .map(({ branchId }) => branchId);
}
