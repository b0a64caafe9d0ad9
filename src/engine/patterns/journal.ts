// Reads the rows of a durable workflow. They are only ever appended:
//
//   resume             row 0: the callback. Its attempts are the program's errors since the last progress.
//                      It is `wanted` while a rollback awaits a replay
//   action             a step that the program runs. Its payload is the fingerprint
//   compensate         a call that the cluster makes in a rollback. Just before its action, unless a deploy added it
//   rollback           likewise, but code that the program runs
//   sleep, wait        a timer, which ends `intervalMs` after its creation; a wait also ends by a signal
//   signal             as it arrived; failed if the program rejected it
//   result             the end of an action, a sleep or a wait. A replay delivers them in this order

import {
  type BranchOp,
  type BranchProgress,
  type BranchResult,
  lastAttempt,
  type Transaction,
  type TransactionDefinition,
  type TransactionState,
} from '../transaction/index.ts';
import { OWN_CALL_ROW } from './attempts.ts';

export function isDurable({ definition }: Pick<Transaction, 'definition'>): boolean {
  return definition.branches[OWN_CALL_ROW]?.op === 'resume';
}

export function isCompensation(op: BranchOp | undefined): boolean {
  return op === 'compensate' || op === 'rollback';
}

export function isTimer(op: BranchOp | undefined): boolean {
  return op === 'sleep' || op === 'wait';
}

/** Undefined: a wait without a timeout. */
export function timerEndMs({ createTimeMs, intervalMs }: BranchProgress): number | undefined {
  return intervalMs === 0 ? undefined : createTimeMs + intervalMs;
}

interface Timer {
  readonly row: number;
  readonly op: BranchOp;
  readonly name: string;
  readonly endMs: number | undefined;
}

/** The open sleeps and waits, the earliest end first. A wait whose signal has come has no end. */
export function openTimers({ definition, state }: Transaction): readonly Timer[] {
  const timers: Timer[] = [];
  const isSignalled = (name: string): boolean =>
    definition.branches.some(
      ({ op, branchId }, row) =>
        op === 'signal' && branchId === name && state.branches[row]?.status === 'succeed',
    );
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    const progress = state.branches[row];
    if (progress?.status !== 'prepared' || !isTimer(op)) continue;
    const endMs = op === 'wait' && isSignalled(branchId) ? undefined : timerEndMs(progress);
    timers.push({ row, op, name: branchId, endMs });
  }
  if (timers.length < 2) return timers;
  const { MAX_SAFE_INTEGER: never } = Number;
  return timers.sort((a, b) => (a.endMs ?? never) - (b.endMs ?? never));
}

interface PendingSignal {
  readonly name: string;
  readonly atMs: number;
}

/** The signals that no wait has taken yet, the earliest first. */
export function pendingSignals({ definition, state }: Transaction): readonly PendingSignal[] {
  const signals = new Map<string, PendingSignal>();
  for (const [row, { op, branchId: name }] of definition.branches.entries()) {
    const progress = state.branches[row];
    if (op === 'signal' && progress?.status === 'succeed')
      signals.set(name, { name, atMs: progress.createTimeMs });
    else if (op === 'result') signals.delete(name);
  }
  return [...signals.values()];
}

/** The signals that came after the end of a timer which the function has not got yet. */
export function lateSignals(transaction: Transaction): readonly string[] {
  const endMs = openTimers(transaction)[0]?.endMs;
  if (endMs === undefined || endMs > transaction.state.updateTimeMs) return [];
  return pendingSignals(transaction).flatMap(({ name, atMs }) => (atMs >= endMs ? [name] : []));
}

/** The compensations that a rollback makes. */
export function compensationRows({ definition, state }: Transaction): readonly number[] {
  return compensatedRows(definition).flatMap(([row, step]) =>
    state.branches[step]?.isCommitted === true ? [] : [row],
  );
}

/** The steps that a commit point has made final, in the order in which they began. */
export function committedSteps({ definition, state }: Transaction): readonly string[] {
  return definition.branches
    .filter((_, row) => state.branches[row]?.isCommitted === true)
    .map(({ branchId }) => branchId);
}

/** Compensations run one at a time, the last step's first. Undefined: none is left. */
export function nextCompensation({ definition, state }: Transaction): number | undefined {
  const isDue = (row: number): boolean =>
    state.branches[row]?.wanted === true && state.branches[row].status === 'prepared';
  if (!state.branches.some((_, row) => isDue(row))) return undefined;
  return compensatedRows(definition).findLast(([row]) => isDue(row))?.[0];
}

/** The row of each compensation and that of its step, in the order of the steps. */
export function compensatedRows({
  branches,
}: TransactionDefinition): readonly (readonly [number, number])[] {
  const compensations = new Map<string, number>();
  for (const [row, { op, branchId }] of branches.entries())
    if (isCompensation(op)) compensations.set(branchId, row);
  const pairs: (readonly [number, number])[] = [];
  for (const [row, { op, branchId }] of branches.entries()) {
    const compensation = op === 'action' ? compensations.get(branchId) : undefined;
    if (compensation !== undefined) pairs.push([compensation, row]);
  }
  return pairs;
}

/** In a rollback, or `submitted`: the function has returned, after some steps were refused. */
export function isCompensating({ status }: TransactionState): boolean {
  return status === 'aborting' || status === 'submitted';
}

/** Whether the workflow cannot end without a run of the program. */
export function needsProgram(transaction: Transaction): boolean {
  return awaitsReplay(transaction) || isProgramsTurn(transaction);
}

/** durable.ts DW6. */
export function awaitsReplay({ state }: Transaction): boolean {
  return state.status === 'aborting' && state.branches[OWN_CALL_ROW]?.wanted === true;
}

/** Whether the program has steps to run, or the next compensation. */
export function isProgramsTurn(transaction: Transaction): boolean {
  const { definition, state } = transaction;
  if (!isCompensating(state)) return state.status === 'prepared';
  return definition.branches[nextCompensation(transaction) ?? -1]?.op === 'rollback';
}

/** The run that got the lease last, unless it has released it. The lease may have expired. */
export function leaseHolder({ state: { lease } }: Transaction): string | undefined {
  return lease === undefined || lease.untilMs === 0 ? undefined : lease.run;
}

/** Whether a callback or a run has failed since the last progress. */
export function isProgramFailing({ state }: Transaction): boolean {
  const progress = state.branches[OWN_CALL_ROW];
  return progress !== undefined && lastAttempt(progress) !== undefined;
}

/**
 * A run that takes the lease counts as the callback's attempt, so the response to that callback is
 * not recorded, however late it comes. Otherwise its backoff would delay the next wake-up.
 *
 * Nor does an error count that came for a key which an operator has replaced since.
 */
export function isSuperseded(
  transaction: Transaction,
  { row, attempt, outcome, repairSeq = 0 }: BranchResult,
): boolean {
  const replacedSeq = transaction.state.branches[row]?.key?.repairSeq;
  if (replacedSeq !== undefined) return repairSeq < replacedSeq && outcome !== 'success';
  if (row !== OWN_CALL_ROW || !isDurable(transaction)) return false;
  const attemptCount = transaction.state.branches[row]?.attemptCount ?? 0;
  return attempt <= attemptCount || !needsProgram(transaction);
}
