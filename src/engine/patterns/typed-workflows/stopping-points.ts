// Where a pending ending takes effect after a pivot (ending-rule.ts): the places at which the
// program has shown that no further step belongs to that pivot.

import type { Transaction, TransactionState } from '../../transaction/index.ts';
import { CALLBACK_ROW } from '../attempts.ts';
import { hasRowPassedPivot, pivotsOf } from '../pivots.ts';
import { isStep, isTimer } from '../row-kinds.ts';
import { isPivot } from '../step-state.ts';
import { hasBegun, isWorkerFailing, leaseHolder } from './journal.ts';

/** What a run has just reported: that it is about to begin a pivot, or has begun a sleep or a wait. */
export type Moment = 'pivot' | 'timer';

/** `family` is the workflow, followed by its running ancestors, as `familyOf` returns them. */
export function isAtStoppingPoint(
  family: readonly [Transaction, ...Transaction[]],
  moment: Moment | undefined,
  isDeliberate: boolean,
): boolean {
  const [workflow] = family;
  const areCommitted = family.every(({ state }) => isCommitted(state));
  if (moment === 'pivot' || onlyAwaitsUnsentPivot(workflow))
    return areCommitted || (isDeliberate && followsTimer(family));
  const hasContinued = workflow.state.lineage?.generation !== undefined && !hasBegun(workflow);
  const isAtTimer = (moment === 'timer' || isSuspended(workflow)) && onlyAwaitsTimers(workflow);
  return (hasContinued || isAtTimer) && areCommitted;
}

/** Whether a stopping point has followed every pivot, so that no open step belongs to a pivot. */
export function isPastStoppingPoint(family: readonly Transaction[]): boolean {
  const last = family.map((one) => lastLandmarkOf(one, true)).find((one) => one !== undefined);
  return last !== 'pivot' && family.every(({ state }) => isCommitted(state));
}

function isCommitted(state: TransactionState): boolean {
  const { isInDoubt, hasUncommitted } = pivotsOf(state);
  return !isInDoubt && !hasUncommitted;
}

/** No run is under way or due, so the function has seen all results. */
function isSuspended(workflow: Transaction): boolean {
  const isDue = workflow.state.branches[CALLBACK_ROW]?.retryAtMs !== undefined;
  return leaseHolder(workflow) === undefined && !isDue && !isWorkerFailing(workflow);
}

function onlyAwaitsTimers({ definition, state }: Transaction): boolean {
  const open = definition.branches.filter((_, row) => state.branches[row]?.status === 'prepared');
  return open.some(({ op }) => isTimer(op)) && !open.some(({ op }) => isStep(op));
}

/** As behind a pause or a limit of its target. */
function onlyAwaitsUnsentPivot({ definition, state }: Transaction): boolean {
  const open = state.branches.filter(
    ({ status }, row) => status === 'prepared' && isStep(definition.branches[row]?.op),
  );
  return open.length > 0 && open.every(isPivot) && !pivotsOf(state).isInDoubt;
}

function followsTimer(family: readonly Transaction[]): boolean {
  return family.map((one) => lastLandmarkOf(one)).find((one) => one !== undefined) === 'timer';
}

/** The last of its successful pivots and of its sleeps and waits that have ended. */
function lastLandmarkOf(
  { definition, state }: Transaction,
  isAfterCommit = false,
): 'pivot' | 'timer' | undefined {
  for (const [row, progress] of [...state.branches.entries()].toReversed()) {
    if (hasRowPassedPivot(state, progress)) return 'pivot';
    if (isAfterCommit && progress.details?.isBeforeCommit === true) continue;
    if (isTimer(definition.branches[row]?.op) && progress.status !== 'prepared') return 'timer';
  }
  return undefined;
}

/** Whether the workflow has passed no stopping point since a pivot of this run has succeeded. */
export function isRightAfterPivot(workflow: Transaction): boolean {
  const { state } = workflow;
  const last = state.branches.findLast((row) => isPivot(row) || hasRowPassedPivot(state, row));
  return (
    last !== undefined && hasRowPassedPivot(state, last) && lastLandmarkOf(workflow) === 'pivot'
  );
}
