// The typed workflow. Its worker runs the steps under a lease, and records their results
// in checkpoint requests (execution/typed-workflows). The cluster keeps the timers, calls the
// worker back when it is needed, and rolls back. Each step and compensation is a branch row, and
// `CALLBACK_ROW` is the callback to the worker.
//
// Invariants
//   DW1. A suspended workflow is called back at its first timer, at the time of a retry, or after a
//        signal that it waits for. Until then nothing is called or written.
//   DW2. While a lease is live, the cluster calls nothing. So a compensation does not overtake a
//        running step, unless that outlasts the lease.
//   DW3. A rollback compensates every recorded step, whatever its result, in reverse order. The
//        exception is a successful step before a commit point, past which no rollback goes.
//   DW4. A step that its service refused is compensated even if the workflow succeeds. An earlier
//        attempt may still arrive, and only the compensation makes the barrier block it.
//   DW5. The workflow ends only when all these compensations have succeeded.
//   DW6. A deploy may have added a compensation to a step that was recorded without one. So a
//        rollback with such a step ends only after a worker has replayed the workflow's function.
//        The replay comes first, to keep the order of DW3, but the recorded compensations do not
//        wait for a worker that is down. A workflow that has not begun is replayed too, for the
//        cleanups that its function registers before its first step.
//   DW7. An optional step that was given up is compensated at once, while the workflow goes on.
//        A payment that is pending at its provider is looked up meanwhile too. Those are the
//        exceptions to DW1 and DW2: none of their attempts is running.

import {
  BAD_ANSWER,
  type BranchResult,
  type Decision,
  draftOf,
  isFinal,
  isSuccessor,
  NEVER_MS,
  payloadBytes,
  queueAddressOf,
  REASON_BYTES_MAX,
  splitStepPayload,
  stepNameOf,
  type Transaction,
  timeoutReason,
  truncateText,
} from '../../transaction/index.ts';
import { CALLBACK_ROW, earliest, recordedResults, uncommittedResultsOf } from '../attempts.ts';
import { withActionsResolvedFirst } from '../keyed-steps.ts';
import { freshProgress } from '../new-transaction.ts';
import { newWorkflow } from '../new-workflow.ts';
import { isPendingAtProvider } from '../payments.ts';
import { awaitedPivotRow, isRollbackPending, isUndoable } from '../pivots.ts';
import { isPivot } from '../step-state.ts';
import type { CallOverrides, NextActions, Pattern, UncommittedProgress } from '../types.ts';
import { callbackOf, validateWorkflow } from '../workflow-input.ts';
import { leasedUntilMs } from '../workflow-lease.ts';
import { hasOpenJoins, joinsToNotify, joinsWithoutPendingEnding } from './children.ts';
import {
  awaitsReplay,
  compensatedRows,
  compensationRows,
  hasBegun,
  isCompensating,
  isRunning,
  isWorkerFailing,
  needsWorker,
  nextCompensation,
  openTimers,
  standaloneCompensations,
  type Timer,
  workerRunsNext,
} from './journal.ts';

/** Not the input, which the worker reads from the cluster. Frameworks reject an empty body. */
const CALLBACK_BODY = new TextEncoder().encode('{}');
const COMPENSATION = { outcomeRule: { success: ['2xx'], readsStatedResult: true } } as const;
/** A cleanup step is sent as an action, because a barrier skips a compensation without one. */
const CLEANUP = { op: 'action', ...COMPENSATION } as const;
/**
 * The longest that compensations wait for the replay (DW6) while the callback hangs, or is held
 * back by a pause or a circuit breaker.
 */
const REPLAY_WAIT_MS = 5_000;
const NOT_RESUMED = 'answered 200, but did not resume the workflow. Is this the callback URL?';

export function createTypedWorkflowPattern(): Pattern {
  return {
    validate: validateWorkflow,
    create: (input, defaults, at) => newWorkflow('resume', input, defaults, at),
    next,
    // The cluster calls an action only to learn the outcome of a step with an idempotency key
    // (keyed-steps.ts). A failure is then that step's final result.
    failureEndsRow: (op) => op === 'action',
    checkDecision,
    compensationOf: () => undefined,
    dueMs,
    callOf,
  };
}

function callOf({ definition, state }: Transaction, row: number): CallOverrides {
  if (row === CALLBACK_ROW) return { op: callbackOf(definition).op, payload: CALLBACK_BODY };
  if (isPivot(state.branches[row])) return pivotCallOf({ definition, state }, row);
  return state.branches[row]?.details?.isCleanup === true ? CLEANUP : COMPENSATION;
}

/** Repeats the worker's call of a pivot behind a barrier. */
function pivotCallOf({ definition, state }: Transaction, row: number): CallOverrides {
  const stored = definition.payloads[definition.branches[row]?.payload ?? -1] ?? new Uint8Array();
  const { body } = splitStepPayload(new TextDecoder().decode(payloadBytes(stored)));
  const refusals =
    state.branches[row]?.key?.call.refusedBy?.filter((one) => typeof one === 'number') ?? [];
  return {
    payload: new TextEncoder().encode(body),
    outcomeRule: { ...COMPENSATION.outcomeRule, failure: refusals },
  };
}

function next(transaction: Transaction, nowMs: number, pending: UncommittedProgress): NextActions {
  const actions = nextSequentialActions(transaction, nowMs, pending);
  const standalone = standaloneCalls(transaction);
  if (standalone.length === 0 || actions.record !== undefined) return actions;
  const idle = standalone.filter(
    (row) => !pending.inflight.has(row) && !actions.call.includes(row),
  );
  const atMs = (row: number): number => transaction.state.branches[row]?.retryAtMs ?? 0;
  const later = idle.map(atMs).filter((timeMs) => timeMs > nowMs);
  return {
    ...actions,
    call: [...actions.call, ...idle.filter((row) => atMs(row) <= nowMs)],
    waitUntilMs: earliest([actions.waitUntilMs, ...later]),
  };
}

/** The rows that the cluster calls while the workflow goes on (DW7). */
function standaloneCalls(transaction: Transaction): readonly number[] {
  return standaloneCompensations(transaction, 'compensate').concat(followedSteps(transaction));
}

/**
 * The steps whose pending payments the cluster looks up. A rollback attends to all the payments
 * that it must undo at once, because each can be cancelled only for a limited time.
 */
function followedSteps({ definition, state }: Transaction): readonly number[] {
  const { status, branches } = state;
  if (!branches.some(isPendingAtProvider)) return [];
  const isPending = (row: number): boolean =>
    isPendingAtProvider(branches[row]) && definition.branches[row]?.op === 'action';
  if (status === 'prepared') return [...branches.keys()].filter(isPending);
  if (status !== 'aborting' || isRollbackPending(state)) return [];
  return compensatedRows(definition).flatMap(([undo, step]) =>
    branches[undo]?.isUndoRequired === true && isPending(step) ? [step] : [],
  );
}

function nextSequentialActions(
  transaction: Transaction,
  nowMs: number,
  pending: UncommittedProgress,
): NextActions {
  const { status } = transaction.state;
  const results = recordedResults(uncommittedResultsOf(transaction, pending)).map(asRecorded);
  const decision = results.length === 0 ? decisionOf(transaction, nowMs) : undefined;
  if (results.length > 0 || decision !== undefined || hasParentOrChildWork(transaction, nowMs)) {
    const record = { results, decision, retries: 0 };
    return {
      call: [],
      record,
      waitUntilMs: undefined,
      waitingFor: () => 'the commit of its state',
    };
  }
  const waiting = (waitUntilMs: number | undefined, waitingFor: () => string): NextActions => ({
    call: [],
    record: undefined,
    waitUntilMs,
    waitingFor,
  });
  if (isFinal(status)) return waiting(undefined, () => 'nothing: it is finished');
  const row = nextRow(transaction, nowMs);
  const deadlineMs =
    row === CALLBACK_ROW ? (timeoutDueMs(transaction) ?? replayWaitEndMs(transaction)) : undefined;
  const response = (): string => pivotText(transaction) ?? responseText(transaction, row);
  if (row !== undefined && pending.inflight.has(row)) return waiting(deadlineMs, response);
  const atMs = callAtMs(transaction);
  if (row === undefined || isJoin(transaction, row) || atMs === undefined || nowMs < atMs)
    return waiting(
      earliest([isJoin(transaction, row) ? undefined : atMs, deadlineMs]),
      () => pivotText(transaction) ?? waitText(transaction, nowMs),
    );
  const actions = { call: [row], record: undefined, waitUntilMs: deadlineMs, waitingFor: response };
  return withActionsResolvedFirst(transaction, pending, actions);
}

function isJoin({ definition }: Transaction, row: number | undefined): boolean {
  return definition.branches[row ?? -1]?.op === 'join';
}

/** The join rows (one for each child workflow) whose children the next `advance` notifies. */
export function dueJoins(transaction: Transaction, nowMs: number): readonly number[] {
  const { state } = transaction;
  if (isFinal(state.status) || !hasOpenJoins(transaction)) return [];
  const rows = joinsToNotify(
    transaction,
    isCompensating(state) && !isRollbackPending(state) ? nextRow(transaction, nowMs) : undefined,
  );
  return rows.length > 0 ? rows : joinsWithoutPendingEnding(transaction);
}

/**
 * Whether this child must stop as an orphan, or this parent must notify its children
 * (execution/typed-workflows/children.ts).
 */
function hasParentOrChildWork(transaction: Transaction, nowMs: number): boolean {
  const { status, lineage } = transaction.state;
  if (lineage?.isOrphan === true && status === 'prepared') return true;
  return dueJoins(transaction, nowMs).length > 0;
}

function nextRow(transaction: Transaction, nowMs: number): number | undefined {
  const isWaitOver = nowMs >= (replayWaitEndMs(transaction) ?? Number.POSITIVE_INFINITY);
  if (needsWorker(transaction) && !isWaitOver) return CALLBACK_ROW;
  return isCompensating(transaction.state) ? nextCompensation(transaction) : undefined;
}

/**
 * When the next compensation, if the cluster calls it itself, stops waiting for the replay (DW6).
 * Undefined if no such compensation waits.
 */
function replayWaitEndMs(transaction: Transaction): number | undefined {
  if (!awaitsReplay(transaction) || workerRunsNext(transaction)) return undefined;
  if (nextCompensation(transaction) === undefined) return undefined;
  if (isWorkerFailing(transaction)) return 0;
  const plannedMs = transaction.state.branches[CALLBACK_ROW]?.updateTimeMs ?? 0;
  return Math.max(plannedMs, leasedUntilMs(transaction)) + REPLAY_WAIT_MS;
}

function responseText({ definition }: Transaction, row = CALLBACK_ROW): string {
  if (row !== CALLBACK_ROW) return 'the response of its compensation';
  const address = queueAddressOf(definition.branches[row]?.url);
  return address ? `a worker of the queue ${address.queue}` : 'the response of its callback';
}

/**
 * Turns a callback's success into an error. A callback that resumes the workflow has its result
 * superseded, so a success that gets here has resumed nothing.
 */
function asRecorded(result: BranchResult): BranchResult {
  return result.row === CALLBACK_ROW && result.outcome === 'success'
    ? { ...result, outcome: 'unknown', detail: NOT_RESUMED, error: BAD_ANSWER }
    : result;
}

function pivotText({ definition, state }: Transaction): string | undefined {
  const { op, branchId } = definition.branches[awaitedPivotRow(state) ?? -1] ?? {};
  return (
    branchId &&
    `the outcome of ${op === 'join' ? 'a pivot in the child' : 'the pivot'} ${stepNameOf(branchId)}`
  );
}

function waitText(transaction: Transaction, nowMs: number): string {
  if (nowMs < leasedUntilMs(transaction)) return 'its program, which is running it';
  if (awaitsReplay(transaction) && nextCompensation(transaction) === undefined)
    return hasBegun(transaction)
      ? 'a replay by its program, in case a deploy has added a compensation'
      : 'a replay by its program, in case its function registers a cleanup';
  const { state } = transaction;
  if (state.status === 'prepared' && !isRunning(state)) return 'the end of its parent';
  const nextUndo = nextCompensation(transaction);
  if (isCompensating(state) && (nextUndo === undefined || isJoin(transaction, nextUndo)))
    return 'the end of its children';
  const timers = openTimers(transaction);
  const [first] = timers;
  if (first === undefined || state.status !== 'prepared') return 'its next attempt';
  // A sleep that has lost a `Promise.race` stays open, so also name the awaited signal or child.
  const event = first.op === 'sleep' ? timers.find(({ op }) => op !== 'sleep') : undefined;
  return event === undefined ? timerText(first) : `${timerText(event)} or ${timerText(first)}`;
}

function timerText(timer: Timer): string {
  if (timer.op === 'child') return `the child ${stepNameOf(timer.name)}`;
  const name = timer.name.replace(/#\d+$/, '');
  return timer.op === 'wait' ? `the signal ${name}` : `the end of the sleep ${name}`;
}

/**
 * When the workflow's next call is due (DW1, DW2). Undefined: only a signal, a child or its parent
 * wakes it.
 */
function callAtMs(transaction: Transaction): number | undefined {
  const { branches } = transaction.state;
  const plannedMs = branches[CALLBACK_ROW]?.retryAtMs;
  const leaseEndMs = leasedUntilMs(transaction);
  if (isCompensating(transaction.state)) {
    const nextUndo = nextCompensation(transaction);
    const awaitsChildren =
      nextUndo === undefined ? hasOpenJoins(transaction) : isJoin(transaction, nextUndo);
    if (awaitsChildren && !needsWorker(transaction)) return undefined;
    const retryMs = branches[nextUndo ?? -1]?.retryAtMs ?? 0;
    // `plannedMs` counts only as the backoff of a failing worker. Otherwise it is the retry time of
    // a step, which no longer runs.
    const isCalledBack = needsWorker(transaction) && replayWaitEndMs(transaction) === undefined;
    const backsOff = isCalledBack && isWorkerFailing(transaction);
    return Math.max(retryMs, leaseEndMs, (backsOff && plannedMs) || 0);
  }
  if (!isRunning(transaction.state)) return undefined;
  if (leaseEndMs > 0 || isWorkerFailing(transaction)) return Math.max(leaseEndMs, plannedMs ?? 0);
  return earliest([plannedMs, openTimers(transaction)[0]?.endMs]);
}

/** When the workflow's timeout takes effect. Undefined: it has none, or that has happened. */
export function deadlineOf({ definition: { timeoutMs }, state }: Transaction): number | undefined {
  if (timeoutMs === undefined || !isRunning(state) || state.lineage?.hasTimedOut) return undefined;
  return state.createTimeMs + timeoutMs;
}

/** When the leader next decides the timeout, or a pending ending. */
function timeoutDueMs(transaction: Transaction): number | undefined {
  const { state } = transaction;
  return earliest([
    deadlineOf(transaction),
    isRunning(state) ? state.lineage?.recheckMs : undefined,
  ]);
}

export function isAllOrNothing({ definition }: Transaction): boolean {
  return definition.options.extensions?.isAllOrNothing === true;
}

/** The decision that follows from the state and the time alone. */
function decisionOf(transaction: Transaction, nowMs: number): Decision | undefined {
  const { definition, state } = transaction;
  if (nowMs >= (timeoutDueMs(transaction) ?? Number.POSITIVE_INFINITY)) {
    const reason = timeoutReason(definition.timeoutMs ?? 0);
    return { to: 'aborting', reason, compensate: compensationRows(transaction) };
  }
  if (!isCompensating(state) || nextCompensation(transaction) !== undefined) return undefined;
  if (awaitsReplay(transaction) || hasOpenJoins(transaction)) return undefined;
  if (nowMs < leasedUntilMs(transaction)) return undefined;
  return state.status === 'aborting' ? { to: 'failed', reason: '' } : { to: 'succeed' };
}

/**
 * Derives the decision again, because a checkpoint may have added a step since the decision was
 * proposed (DW3).
 */
function checkDecision(
  transaction: Transaction,
  proposed: Decision,
  timeMs: number,
): Decision | undefined {
  const decision = decisionOf(transaction, timeMs);
  return decision?.to === proposed.to ? decision : undefined;
}

function dueMs(transaction: Transaction, nowMs: number): number | undefined {
  if (isFinal(transaction.state.status)) return undefined;
  if (hasParentOrChildWork(transaction, nowMs)) return nowMs;
  const { branches } = transaction.state;
  const standalone = standaloneCalls(transaction).map((row) => branches[row]?.retryAtMs ?? 0);
  const isChildUndoNext =
    isCompensating(transaction.state) && isJoin(transaction, nextRow(transaction, nowMs));
  const callMs = isChildUndoNext ? undefined : callAtMs(transaction);
  const atMs = earliest([callMs, timeoutDueMs(transaction), ...standalone]);
  return atMs === 0 ? nowMs : (atMs ?? NEVER_MS);
}

/**
 * Why a child that has returned cannot be aborted: its parent may have acted on its result
 * (children.ts).
 */
export function returnedText({ state }: Transaction): string {
  return `this child workflow has returned its result, so only a rollback of its parent ${state.lineage?.parent?.gid} can undo it`;
}

/**
 * A rollback compensates every recorded step that no commit point has made final (DW3). Only
 * execution/typed-workflows/endings.ts begins one.
 */
export function rollingBack(
  { definition, state }: Transaction,
  reason: string,
  timeMs: number,
): Transaction {
  const draft = draftOf(state);
  draft.status = 'aborting';
  draft.updateTimeMs = timeMs;
  draft.rollbackReason = truncateText(reason, REASON_BYTES_MAX);
  draft.result = '';
  const due = new Set(compensationRows({ definition, state }));
  draft.branches = state.branches.map((progress, row) =>
    due.has(row) ? { ...progress, isUndoRequired: true } : progress,
  );
  return { definition, state: draft };
}

/**
 * Schedules a replay if the change begins a typed workflow's rollback that may lack a
 * compensation (DW6). It resets the callback's backoff, so that the worker is called first.
 */
export function withReplayPlanned(
  before: Transaction,
  after: Transaction,
  at: { readonly timeMs: number },
): Transaction {
  const { definition, state } = after;
  const callbackProgress = state.branches[CALLBACK_ROW];
  const isRollbackNew = before.state.status === 'prepared' && state.status === 'aborting';
  if (!isRollbackNew || definition.kind !== 'typedWorkflow' || callbackProgress === undefined)
    return after;
  // A restart's successor that no worker has run needs no replay to find its cleanups, because the
  // original workflow has run them already.
  if (isSuccessor(after) && state.lease === undefined) return after;
  const compensated = new Set(compensatedRows(definition).map(([, step]) => step));
  const mayLackCompensation = definition.branches.some(
    ({ op }, row) => op === 'action' && !compensated.has(row) && isUndoable(state.branches[row]),
  );
  if (!mayLackCompensation && hasBegun(after)) return after;
  const draft = draftOf(state);
  draft.branches = state.branches.with(CALLBACK_ROW, {
    ...freshProgress(callbackProgress.createTimeMs, definition.baseIntervalMs),
    updateTimeMs: at.timeMs,
    attemptCount: callbackProgress.attemptCount,
    isUndoRequired: true,
  });
  return { definition, state: draft };
}
