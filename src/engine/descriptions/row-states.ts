// The state that operators see for each call and each step. /v1 has it, and the console and the CLI
// only show it. Pure.
//
// Invariants
//   SR1. In a failed transaction, a step is shown as remaining exactly if it is among the effects
//        (patterns/effects.ts). A compensation is shown as succeeded only if it was made.

import {
  awaitsReplay,
  isCompensation,
  isFollowedQuietly,
  isPausedStep,
  isRollbackPending,
  isSkipped,
  isTimer,
  mayHaveEffect,
  type Step,
  stepsOf,
  twoPhaseOf,
} from '../patterns/index.ts';
import {
  type BranchProgress,
  isFinal,
  lastAttempt,
  NEVER_MS,
  type Transaction,
} from '../transaction/index.ts';
import { awaitedRows } from './blockers.ts';

export type RowState =
  // Of any call.
  | 'idle'
  | 'waiting'
  | 'paused'
  | 'due'
  | 'running'
  | 'retrying'
  | 'succeed'
  | 'committed'
  | 'failed'
  | 'exhausted'
  | 'no_effect'
  | 'unknown'
  // Of a timer or a child.
  | 'sleeping'
  | 'listening'
  | 'elapsed'
  | 'signalled'
  | 'timed_out'
  | 'abandoned'
  // Of a compensation, or of a step that has one.
  | 'no_compensation'
  | 'not_needed'
  | 'compensation_due'
  | 'compensating'
  | 'compensation_stuck'
  | 'compensated'
  | 'cancelling'
  | 'cancelled'
  | 'not_undone'
  | 'partly_undone'
  | 'handed_on';

/** What is known of a child that its parent waits for. */
export interface AwaitedChild {
  readonly gid: string;
  readonly status: string;
  readonly activity?: string | undefined;
  readonly stuckGid?: string | undefined;
}

export interface ShownStep {
  /** The row of a step, a timer, or a compensation that has no step in this run. */
  readonly row: number;
  /** The row of its compensation, or of its child's join. */
  readonly undoRow: number | undefined;
  readonly state: RowState;
}

export interface RowStates {
  /** The rows that the transaction waits for now. */
  readonly awaited: ReadonlySet<number>;
  /** By the position of the row. */
  readonly calls: readonly RowState[];
  /** In the order of their rows. */
  readonly steps: readonly ShownStep[];
}

interface Facts extends Transaction {
  readonly awaited: ReadonlySet<number>;
  readonly children: ReadonlyMap<string, AwaitedChild>;
  /** No compensation will become due that is not due yet. */
  readonly isRollbackDecided: boolean;
}

const REMAINING: readonly RowState[] = ['not_undone', 'unknown'];

export function rowStatesOf(
  transaction: Transaction,
  nowMs: number,
  children: readonly AwaitedChild[] = [],
): RowStates {
  const { definition, state } = transaction;
  const isUndoing =
    state.status === 'aborting' && !isRollbackPending(state) && !awaitsReplay(transaction);
  const facts: Facts = {
    definition,
    state,
    awaited: new Set([...awaitedRows(transaction, nowMs), ...openRows(transaction)]),
    children: new Map(children.map((child) => [child.gid, child])),
    isRollbackDecided: isUndoing || state.status === 'failed',
  };
  const calls = state.branches.map((progress, row) => callStateOf(facts, row, progress));
  const steps = stepsOf(transaction).map((step): ShownStep => {
    const { row, undo } = step;
    if (calls[row] === 'unknown' && !mayHaveEffect(step.state))
      calls[row] = state.branches[row]?.attemptCount === 0 ? 'idle' : 'no_effect';
    const shown = stepStateOf(facts, step, calls[row] ?? 'idle');
    const undoRow = 'row' in undo ? undo.row : undefined;
    const compensation = undoRow ?? omittedUndoRow(facts, row) ?? -1;
    if (facts.isRollbackDecided && REMAINING.includes(shown) && compensation >= 0)
      calls[compensation] = 'not_undone';
    return { row, undoRow, state: shown };
  });
  const all = [...steps, ...timersAndLoneUndos(facts, calls)].sort((a, b) => a.row - b.row);
  return { awaited: facts.awaited, calls, steps: all };
}

/** The steps, children and timers of a typed workflow that have begun, and have no result yet. */
function openRows({ definition, state }: Transaction): readonly number[] {
  if (definition.kind !== 'typedWorkflow' || state.status !== 'prepared') return [];
  return definition.branches.flatMap(({ op }, row) =>
    (op === 'action' || op === 'child' || isTimer(op)) && state.branches[row]?.status === 'prepared'
      ? [row]
      : [],
  );
}

function isUndo({ definition }: Facts, row: number): boolean {
  const op = definition.branches[row]?.op;
  const phases = twoPhaseOf(definition.type);
  return phases === undefined ? isCompensation(op) || op === 'join' : op === phases.backward;
}

/** A saga and a TCC have a row for a compensation even without its URL, and it "succeeds". */
function isOmittedUndo(facts: Facts, row: number): boolean {
  const { type, branches } = facts.definition;
  return type !== 'workflow' && isUndo(facts, row) && branches[row]?.url === '';
}

function omittedUndoRow(facts: Facts, action: number): number | undefined {
  return isOmittedUndo(facts, action - 1) ? action - 1 : undefined;
}

function callStateOf(facts: Facts, row: number, progress: BranchProgress): RowState {
  const op = facts.definition.branches[row]?.op;
  const { status, isCommitted, details } = progress;
  if (isTimer(op)) return timerStateOf(op === 'sleep', progress, facts.awaited.has(row));
  if (op === 'resume') return callbackStateOf(progress, facts.awaited.has(row));
  if (isOmittedUndo(facts, row)) return 'no_compensation';
  if (isSkipped(progress)) return 'not_needed';
  if (status === 'succeed') return isCommitted === true && op !== 'join' ? 'committed' : status;
  if (details?.isExhausted === true) return 'exhausted';
  if (status === 'failed') return status;
  if (op !== 'child') return openCallStateOf(facts, row, progress);
  return facts.awaited.has(row) ? childStateOf(facts, row) : 'abandoned';
}

/** A typed workflow's callback never ends, and counts each of its runs as an attempt. */
function callbackStateOf(progress: BranchProgress, isAwaited: boolean): RowState {
  if (!isAwaited) return 'idle';
  return lastAttempt(progress) === undefined ? 'due' : 'retrying';
}

function timerStateOf(isSleep: boolean, { status }: BranchProgress, isAwaited: boolean): RowState {
  if (status === 'succeed') return isSleep ? 'elapsed' : 'signalled';
  if (status === 'failed') return 'timed_out';
  if (!isAwaited) return 'abandoned';
  return isSleep ? 'sleeping' : 'listening';
}

function openCallStateOf(facts: Facts, row: number, progress: BranchProgress): RowState {
  const { definition, state, awaited } = facts;
  const { isUndoRequired, attemptCount } = progress;
  if (isUndoRequired && state.lineage?.runOf !== undefined) return 'handed_on';
  // The row stays open for an operator, but the provider has given its result.
  if (progress.key?.payment?.rejection !== undefined) return 'failed';
  if (isPausedStep(facts, row)) return 'paused';
  // A worker records its step before it runs it.
  const isBegun = definition.kind === 'typedWorkflow' && definition.branches[row]?.op === 'action';
  if (isBegun && attemptCount === 0) return awaited.has(row) ? 'running' : 'unknown';
  if (awaited.has(row) && !isParked(progress)) return attemptCount > 0 ? 'retrying' : 'due';
  if (attemptCount > 0) return 'unknown';
  const mayBeCalled = isUndo(facts, row) ? isUndoRequired : state.status !== 'aborting';
  return !isFinal(state.status) && mayBeCalled ? 'waiting' : 'idle';
}

/** Only an operator ends its wait, so it is not being retried. */
function isParked(progress: BranchProgress): boolean {
  return progress.retryAtMs === NEVER_MS && lastAttempt(progress)?.parkedFor !== undefined;
}

function childOf({ state, children }: Facts, row: number): AwaitedChild | undefined {
  return children.get(state.branches[row]?.details?.child ?? '');
}

/** A child whose record was not read is shown as running, because it has not ended. */
function childStateOf(facts: Facts, row: number): RowState {
  const child = childOf(facts, row);
  if (child?.status === 'failed') return 'failed';
  if (child?.stuckGid !== undefined) return 'retrying';
  if (child?.activity === 'sleeping') return 'sleeping';
  return child?.activity === 'waiting' ? 'listening' : 'running';
}

/** The progress of a compensation or a join that is required, and has not ended. */
function openUndoStateOf(facts: Facts, row: number): RowState | undefined {
  const { status, lineage, branches } = facts.state;
  const undo = branches[row];
  if (undo?.isUndoRequired !== true || undo.status !== 'prepared') return undefined;
  if (isFinal(status)) return lineage?.runOf === undefined ? undefined : 'handed_on';
  const child = childOf(facts, row);
  if (isFollowedQuietly(undo)) return 'compensating';
  if (child?.stuckGid !== undefined || undo.attemptCount > 0) return 'compensation_stuck';
  return facts.awaited.has(row) || child !== undefined ? 'compensating' : 'compensation_due';
}

/** If the pivot turns out to have succeeded, the compensation is never made. */
function isHeldByPivot({ state }: Facts, undoing: RowState | undefined): boolean {
  return undoing === 'compensation_due' && isRollbackPending(state);
}

function stepStateOf(facts: Facts, step: Step, own: RowState): RowState {
  const { state, undo } = step;
  if (undo.kind === 'child') return childStepStateOf(facts, step, undo, own);
  // Show a failed step as failed. Its compensation has only blocked late attempts at the barrier.
  const hasFailed = own === 'failed' || own === 'exhausted';
  if (state.kind === 'compensated') return hasFailed ? own : 'compensated';
  // A rollback repeats a step with an idempotency key before it compensates it.
  if (own === 'committed' || own === 'retrying') return own;
  const undoing = 'row' in undo ? openUndoStateOf(facts, undo.row) : undefined;
  if (isHeldByPivot(facts, undoing)) return own;
  if (undoing !== undefined) return undoing === 'handed_on' && hasFailed ? own : undoing;
  return remainingStateOf(facts, step) ?? own;
}

/** The state of a step that no open compensation undoes. Undefined: the step leaves no effect. */
function remainingStateOf(facts: Facts, { state, undo }: Step): RowState | undefined {
  const isSkippedByBarrier =
    'row' in undo && facts.state.branches[undo.row]?.details?.hasSkippedWork === true;
  if (!mayHaveEffect(state) || undo.kind === 'read_only') return undefined;
  if (!facts.isRollbackDecided && !isSkippedByBarrier) return undefined;
  return state.kind === 'done' ? 'not_undone' : 'unknown';
}

function childStepStateOf(
  facts: Facts,
  step: Step,
  { row, effects = [] }: Extract<Step['undo'], { kind: 'child' }>,
  own: RowState,
): RowState {
  const join = facts.state.branches[row];
  const isRunning = facts.state.branches[step.row]?.status === 'prepared';
  const isUndone = join?.isUndoRequired === true && join.status !== 'prepared';
  // A child that has failed has rolled itself back, as far as its commit points allow.
  if (isUndone || own === 'failed') {
    if (step.isCommitted || effects.length > 0) return 'partly_undone';
    if (facts.state.status === 'failed' && mayHaveEffect(step.state)) return 'unknown';
    if (own === 'failed') return own;
    return isRunning ? 'cancelled' : 'compensated';
  }
  const undoing = openUndoStateOf(facts, row);
  if (undoing === undefined)
    return own === 'committed' ? own : (remainingStateOf(facts, step) ?? own);
  if (!isRunning && isHeldByPivot(facts, undoing)) return own;
  return isRunning && undoing !== 'compensation_stuck' ? 'cancelling' : undoing;
}

/** The timers, the cleanups, and the compensations and joins that an earlier run has left. */
function timersAndLoneUndos(facts: Facts, calls: readonly RowState[]): readonly ShownStep[] {
  if (facts.definition.kind !== 'typedWorkflow') return [];
  return facts.state.branches.flatMap((progress, row) => {
    const { isCleanup, isInherited } = progress.details ?? {};
    const standsAlone = isUndo(facts, row) && (isCleanup ?? isInherited) === true;
    const timerState = isTimer(facts.definition.branches[row]?.op) ? calls[row] : undefined;
    const state = standsAlone ? loneUndoStateOf(facts, row, progress) : timerState;
    return state === undefined ? [] : [{ row, undoRow: undefined, state }];
  });
}

function loneUndoStateOf(facts: Facts, row: number, undo: BranchProgress): RowState | undefined {
  const { isUndoRequired, status, details } = undo;
  if (isUndoRequired && status === 'prepared') return openUndoStateOf(facts, row) ?? 'not_undone';
  // A cleanup undoes no step.
  if (isUndoRequired) return details?.isCleanup === true ? 'succeed' : 'compensated';
  if (facts.definition.branches[row]?.op !== 'join') return 'idle';
  // The child of an earlier run matters only until it has ended.
  if (status !== 'prepared') return undefined;
  return facts.state.lineage?.runOf === undefined ? childStateOf(facts, row) : 'handed_on';
}
