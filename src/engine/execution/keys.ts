// Keeps the state of a transaction's idempotency keys up to date (patterns/keyed-steps.ts): whether
// each may have been sent, by whom, and since when. A key here is always an idempotency key, and a
// row is a branch row: one op of one branch.

import {
  asUnsent,
  hasKeys,
  isStep,
  isTimer,
  timerEndMs,
  withCompensationsAligned,
  withKeysOfSteps,
} from '../patterns/index.ts';
import { type MutableState, type RestorePoint, restorePointOf } from '../state/index.ts';
import {
  type BranchProgress,
  isFinal,
  type KeyChanges,
  type RestoredStart,
  SENDER,
  type Transaction,
} from '../transaction/index.ts';
import { mayBeUncommitted } from './uncertain.ts';

/**
 * Updates the keys, and the compensations that depend on them. Every version of a transaction
 * passes through here before it is stored.
 */
export function withKeysUpdated(
  state: Pick<MutableState, 'get'>,
  original: Transaction,
  timeMs: number,
): Transaction {
  const transaction = withKeysOfSteps(original);
  if (isFinal(transaction.state.status) || !hasKeys(transaction)) return transaction;
  return withCompensationsAligned(withRestoredKeys(state, transaction), timeMs);
}

/**
 * Marks keys as never sent, if this term's leader logged the intent to send them. Only that
 * leader knows that they were not sent.
 */
export function withUnsent(
  stored: Transaction,
  { unsent: rows }: KeyChanges,
  term: number,
): Transaction {
  return withChangedKeys(stored, rows, (key) => (key.sender === term ? asUnsent(key) : key));
}

/** Records that calls with a key may be sent, before they are (patterns/keyed-steps.ts IK1). */
export function withSendIntents(
  stored: Transaction,
  { sendIntents }: KeyChanges,
  { term, timeMs }: { readonly term: number; readonly timeMs: number },
): Transaction {
  return withChangedKeys(stored, sendIntents, (key) => {
    if (key.sinceMs === undefined) return { ...key, sinceMs: timeMs, term, sender: term };
    return key.sender === SENDER.oldCluster ? { ...key, sender: SENDER.unknown } : key;
  });
}

/**
 * Marks the keys that a leader intended to send as possibly sent, because an internal error may
 * have lost a call's result (parking.ts PK1).
 */
export function withKeysInDoubt(stored: Transaction): Transaction {
  return withChangedKeys(stored, stored.state.branches.keys(), (key) =>
    key.sender > 0 ? { ...key, sender: SENDER.unknown } : key,
  );
}

type Key = NonNullable<BranchProgress['key']>;

function withChangedKeys(
  stored: Transaction,
  rows: Iterable<number>,
  change: (key: Key, row: number) => Key,
): Transaction {
  const { definition, state } = stored;
  let branches: BranchProgress[] | undefined;
  for (const row of rows) {
    const progress = state.branches[row];
    if (progress?.key === undefined || progress.status !== 'prepared') continue;
    const key = change(progress.key, row);
    if (key === progress.key) continue;
    branches ??= [...state.branches];
    branches[row] = { ...progress, key };
  }
  return branches === undefined ? stored : { definition, state: { ...state, branches } };
}

// ------------------------------------------------------------------------------------------------
// After a restore from a backup. The old cluster may have continued past the restore point (where
// the restored data ends) with the same keys. So a key's lifetime counts from the earliest moment
// at which the old cluster could have used it.

/**
 * Backdates the keys to that moment, once for each restore. `originMs` is the restore point's time.
 */
export function withRestoredKeys(
  stored: Pick<MutableState, 'get'>,
  transaction: Transaction,
): Transaction {
  const restorePoint = restorePointOf(stored);
  const { definition, state } = transaction;
  if (restorePoint === undefined || !isInherited(transaction, restorePoint)) return transaction;
  // The old cluster started no action after a committed decision to roll back. An operator's abort
  // does not count if it came after the restore.
  const wasRollingBack =
    state.status === 'aborting' &&
    !mayBeUncommitted(restorePoint, transaction) &&
    state.repairs?.some(({ action, atMs }) => action === 'abort' && atMs > restorePoint.timeMs) !==
      true;
  return withChangedKeys(transaction, state.branches.keys(), (known, row) => {
    if (known.originMs === restorePoint.timeMs) return known;
    const key = { ...known, term: undefined, originMs: restorePoint.timeMs };
    const isAction = definition.branches[row]?.op === 'action';
    const reachedMs = reachedByOldClusterMs(transaction, row, restorePoint);
    if (reachedMs === undefined) return key;
    if (key.sinceMs !== undefined && key.sinceMs <= reachedMs)
      return { ...key, sender: key.sender === SENDER.oldCluster ? key.sender : SENDER.unknown };
    return isAction && wasRollingBack
      ? key
      : { ...key, sinceMs: reachedMs, sender: SENDER.oldCluster };
  });
}

function isInherited({ state }: Transaction, restorePoint: RestorePoint): boolean {
  return (
    state.createTimeMs <= restorePoint.timeMs ||
    state.lineage?.restored?.originMs === restorePoint.timeMs
  );
}

/**
 * The restore data that a child workflow or a continue-as-new inherits if it begins at `row`,
 * because the old cluster may have begun it too.
 */
export function restoredStartOf(
  stored: Pick<MutableState, 'get'>,
  transaction: Transaction,
  row: number,
): RestoredStart | undefined {
  const restorePoint = restorePointOf(stored);
  if (restorePoint === undefined || !isInherited(transaction, restorePoint)) return undefined;
  const reachedMs = reachedByOldClusterMs(transaction, row, restorePoint);
  return {
    originMs: restorePoint.timeMs,
    reachedMs,
    releasedMs: releasedMsOf(transaction, restorePoint),
  };
}

/**
 * Records when an operator released the transaction from the post-restore quarantine. `releasedMs`
 * is wall-clock time.
 */
export function withReleaseTime(
  transaction: Transaction,
  restorePoint: RestorePoint,
  releasedMs: number,
): Transaction {
  const { definition, state } = transaction;
  const start = startOf(transaction, restorePoint) ?? {
    originMs: restorePoint.timeMs,
    reachedMs: restorePoint.timeMs,
  };
  const lineage = { ...state.lineage, restored: { ...start, releasedMs } };
  return { definition, state: { ...state, lineage } };
}

function startOf({ state }: Transaction, restorePoint: RestorePoint): RestoredStart | undefined {
  const start = state.lineage?.restored;
  return start?.originMs === restorePoint.timeMs ? start : undefined;
}

function releasedMsOf(transaction: Transaction, restorePoint: RestorePoint): number | undefined {
  const later = (transaction.state.repairs ?? []).filter(({ atMs }) => atMs > restorePoint.timeMs);
  const repairMs = (later.find(({ action }) => action === 'release') ?? later[0])?.atMs;
  return startOf(transaction, restorePoint)?.releasedMs ?? repairMs;
}

/** The earliest time at which the old cluster can have reached the row. Undefined: it never did. */
function reachedByOldClusterMs(
  transaction: Transaction,
  row: number,
  restorePoint: RestorePoint,
): number | undefined {
  const { branches } = transaction.state;
  const { reachedMs: startMs } = startOf(transaction, restorePoint) ?? {
    reachedMs: restorePoint.timeMs,
  };
  if (startMs === undefined) return undefined;
  const isNew = ({ createTimeMs }: BranchProgress): boolean => createTimeMs > restorePoint.timeMs;
  const progress = branches[row];
  if (progress !== undefined && !isNew(progress)) return restorePoint.timeMs;
  // If an operator has verified that the old cluster did not make an earlier call, and all later
  // steps had to wait for that call, it never got this far.
  const wasChecked = ({ key }: BranchProgress, at: number): boolean =>
    key?.checkedForMs === restorePoint.timeMs && ranWithoutOverlap(transaction, at);
  if (branches.slice(0, row).some(wasChecked)) return undefined;
  const releasedMs = releasedMsOf(transaction, restorePoint);
  const reachedMs = sleptUntilMs(
    transaction,
    row,
    { originMs: restorePoint.timeMs, releasedMs },
    startMs,
  );
  return releasedMs !== undefined && reachedMs > releasedMs ? undefined : reachedMs;
}

/** When the sleeps before the row would have ended in the old cluster. */
function sleptUntilMs(
  transaction: Transaction,
  row: number,
  { originMs, releasedMs = 0 }: Pick<RestoredStart, 'originMs' | 'releasedMs'>,
  startMs: number,
): number {
  const { definition, state } = transaction;
  // With a bulk release, the operator vouches that no signal has ended a wait
  // (repairs/sleepers.ts BR2).
  const hadNoSignal = state.repairs?.some(
    ({ action, jobId, atMs }) => action === 'release' && jobId !== undefined && atMs > originMs,
  );
  let reachedMs = startMs;
  for (const [at, sleep] of state.branches.slice(0, row).entries()) {
    const op = definition.branches[at]?.op;
    const hasTimedOut =
      op === 'wait' && (sleep.finishTimeMs ?? 0) >= (timerEndMs(sleep) ?? Number.POSITIVE_INFINITY);
    const isSlept =
      op === 'sleep' || (hadNoSignal === true && hasTimedOut && sleep.status === 'failed');
    if (!isSlept || !ranWithoutOverlap(transaction, at)) continue;
    // After a restore, cluster time (the timestamp in log entries) can lag the wall clock. That
    // shows as a sleep whose `createTimeMs` (cluster time) is before the operator's release
    // (wall-clock time). A `sleepUntil` stores its date minus cluster time as `intervalMs`, which
    // is then too long by the lag. The row does not show which kind of sleep it is, so shorten
    // every one. Too early an estimate is safe: it only makes keys expire sooner.
    const lengthMs = sleep.intervalMs - Math.max(0, releasedMs - sleep.createTimeMs);
    const endMs = sleep.createTimeMs <= originMs ? timerEndMs(sleep) : reachedMs + lengthMs;
    reachedMs = Math.max(reachedMs, endMs ?? 0);
  }
  return reachedMs;
}

/** Whether no step or timer overlapped the row, so that all later steps had to wait for it. */
function ranWithoutOverlap({ definition, state }: Transaction, row: number): boolean {
  const { createTimeMs = 0, finishTimeMs } = state.branches[row] ?? {};
  if (finishTimeMs === undefined) return false;
  return !state.branches.some((other, at) => {
    const op = definition.branches[at]?.op;
    return (
      at !== row &&
      (isStep(op) || isTimer(op)) &&
      other.createTimeMs < finishTimeMs &&
      (other.finishTimeMs ?? Number.POSITIVE_INFINITY) > createTimeMs
    );
  });
}
