// Keeps the barrier calls of one request consistent with those of its redeliveries.
//
// Calls are numbered in order, and a failed call leaves no row in the barrier table. So a handler
// that goes on after a failure, to a retry or a fallback, could also execute the failed call when
// the request is redelivered. Reusing the number would be wrong for the next item of a loop.
//
// Invariants
//   BS1. A call starts only if no earlier failed call of its request can still take effect. A
//        refusal (a FailureError) is stored first. After any other error the request fails, and is
//        redelivered as a whole.
//   BS2. The refusal of a step or of a try is stored before the handler sees it, so no other
//        attempt takes effect. One that the cluster retries, as in a compensation or a message, is
//        stored only if the handler goes on: before its next call, its success or a declared
//        fallback. Until then it is pending (pending.ts).
//   BS3. A call that misses a record which it was told to expect fails, and records nothing.
//   BS4. So does a compensation that would undo something under a reused gid.

import type { Branch } from '../branches/branch.ts';
import { FailureError, isRefusal, messageOf, UsageError } from '../core/errors.ts';
import { isPromise } from '../core/realms.ts';
import { announceCommit, completedCommits } from './commit-channel.ts';
import { blockFallback, requireNextCall, watchFallback, watchPivot } from './end-checks.ts';
import type { RowStore } from './markers.ts';
import {
  checkNotRun,
  markPending,
  type Refusal,
  runUnlessPending,
  storedRefusal,
  unmarked,
  warnOnce,
} from './pending.ts';
import { lateActionErrors } from './results.ts';
import {
  ACTION_REFUSED,
  type BarrierRow,
  type BarrierRows,
  barrierRows,
  checkStored,
  type InsertResult,
  isFinalRefusal,
  MSG_OP,
  nameOf,
  type OutboxRows,
  REFUSED,
  type RefusalOutcome,
} from './rules.ts';
import { type Awaitable, runSteps, type Steps, wait } from './steps.ts';

export interface BarrierCall<T> extends RowStore {
  transact(rows: BarrierRows): T;
  /** Set if `transact` returns no promise, so that the call cannot wait. */
  readonly isSynchronous?: true;
}

/** What the earlier calls of a request have left. */
interface Sequence {
  /** The first error that was not a refusal. */
  error?: { readonly cause: unknown };
  /** One function for each refusal that is not stored yet, which stores it. */
  readonly unstored: (() => Awaitable<RefusalOutcome>)[];
  /** Settles when the refusals that were taken from `unstored` are stored. */
  storing?: Promise<void>;
  /** The barrier ids of a compensation's calls whose action was refused. */
  readonly refusedActions: Set<string>;
}

/** What the next barrier call of a branch commits along with its own rows (on-commit.ts). */
export interface PendingMessage {
  readonly row: BarrierRow | undefined;
  readonly outbox: OutboxRows;
  /** The store of the call that has taken the row, unless that call has failed. */
  store?: RowStore;
}

export const pendingMessages = new WeakMap<Branch, PendingMessage>();

const UNSEEN_END =
  "the SDK does not see this handler's end, so after a refusal, both a fallback and a retry of the refused call could pay. If the handler has a fallback, serve the handler with createRouter or serveBranch";

const sequences = new WeakMap<Branch, Sequence>();
const storedRefusals = new WeakSet<object>();

function sequenceOf(branch: Branch): Sequence {
  const sequence = sequences.get(branch) ?? { unstored: [], refusedActions: new Set() };
  sequences.set(branch, sequence);
  return sequence;
}

/** Every barrier call of a handler runs through this. */
export function runInSequence<T>(branch: Branch, call: BarrierCall<T>): T {
  const { error } = sequenceOf(branch);
  if (error !== undefined) throw failRequest(branch, earlierFailureError(error.cause));
  const message = pendingMessages.get(branch);
  if (message === undefined || message.store !== undefined)
    return runSteps(run(branch, call, barrierRows(branch))) as T;
  return runSteps(runWithMessage(branch, call, message)) as T;
}

function* runWithMessage(
  branch: Branch,
  call: BarrierCall<unknown>,
  message: PendingMessage,
): Steps<unknown> {
  message.store = call;
  try {
    return yield* run(branch, call, {
      ...barrierRows(branch),
      message: message.row,
      outbox: message.outbox,
    });
  } catch (error) {
    delete message.store;
    throw error;
  }
}

function* run(branch: Branch, call: BarrierCall<unknown>, rows: BarrierRows): Steps<unknown> {
  const sequence = sequenceOf(branch);
  const { origin, own } = rows;
  let outcome: { readonly value: unknown } | Refusal;
  try {
    const storing = storeRefusals(branch);
    if (storing !== undefined && call.isSynchronous) throw failRequest(branch, cannotWaitError());
    yield* wait(storing);
    outcome = yield* transactOrRefuse(branch, call, rows);
    if ('value' in outcome) announceCommit(completedCommits);
    if (origin !== undefined && sequence.refusedActions.has(own.barrierId))
      yield* wait(blockFallback(call, origin));
  } catch (error) {
    sequence.error ??= { cause: error };
    throw error;
  }
  if ('error' in outcome) {
    // The cluster trusts a pivot's refusal only if the receipt shows that it is stored (BS2).
    if (branch.hints.isPivot) branch.recorded.push(own.barrierId);
    throw outcome.error;
  }
  branch.recorded.push(own.barrierId);
  if (branch.hints.isPivot) watchPivot(branch, call, own);
  if (origin !== undefined && sequence.refusedActions.has(own.barrierId)) {
    // Without a further barrier call, the work of the action's next call would never be undone.
    const problem = `the action went on to another barrier call after its call ${own.barrierId} was refused. The ${own.op} must make one barrier call for each, in the same order`;
    requireNextCall(branch, call, origin, problem);
  }
  return outcome.value;
}

/** Returns a refusal only once the handler may see it (BS2). */
function* transactOrRefuse(
  branch: Branch,
  call: BarrierCall<unknown>,
  rows: BarrierRows,
): Steps<{ readonly value: unknown } | Refusal> {
  const { own } = rows;
  const isFinal = isFinalRefusal(branch);
  // Only the end of a handler releases a marker.
  const mayMark = branch.calls.isRunning && own.op !== MSG_OP;
  const store = () => call.storeRefusal(own);
  let refusal: Refusal;
  let isRepeat = false;
  try {
    if (isFinal || !mayMark) return { value: yield* wait(call.transact(rows)) };
    const outcome = yield* runUnlessPending(call, rows, (claimed) => call.transact(claimed));
    if ('value' in outcome) return outcome;
    refusal = outcome;
    sequenceOf(branch).unstored.push(store);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    refusal = unmarked(error);
    isRepeat = storedRefusals.has(error);
    const isLate = lateActionErrors.has(error);
    try {
      if (isRepeat) {
        if (mayMark) refusal = yield* storedRefusal(call, own, error);
      } else if (isFinal && !isLate) {
        if (mayMark) refusal = yield* markPending(call, own, error, true);
        checkStored(yield* wait(store()));
      } else {
        if (mayMark && !isLate) {
          refusal = yield* markPending(call, own, error, false);
          yield* checkNotRun(call, own);
        } else if (!isLate && own.op !== MSG_OP) warnOnce(UNSEEN_END);
        sequenceOf(branch).unstored.push(store);
      }
    } catch (problem) {
      throw notStoredError(branch, problem);
    }
  }
  watchFallback(branch, call, { own, refusal, isRepeat, store: () => storeRefusals(branch) });
  return refusal;
}

/** Throws if the rows that the call has found cannot be trusted, which rolls it back (BS3, BS4). */
export function checkAgainstHints(branch: Branch, rows: BarrierRows, inserted: InsertResult): void {
  const isMissing = inserted.own && (rows.origin === undefined || inserted.origin);
  if (isMissing && branch.hints.ids.includes(rows.own.barrierId))
    throw lostRecordError(branch, rows);
  if (branch.hints.isReused && inserted.own && !isMissing) throw reusedGidError(branch);
}

export function reusedGidError(branch: Branch): Error {
  const message = `the gid ${branch.gid} was used before, so the action on record may belong to the earlier workflow. This ${branch.op} was not run. Settle the step by hand, and use "assent txn resolve"`;
  return failRequest(branch, new Error(message));
}

/** Fails the request even if the handler catches the error. */
export function lostRecordError(branch: Branch, { origin, own }: BarrierRows): Error {
  const { op, branchId, gid, barrierId } = origin ?? own;
  const what = `its record of the ${op} of branch ${branchId} of ${gid} (call ${barrierId})`;
  const problem = branch.hints.ids.includes(barrierId)
    ? `has lost ${what}, which has expired or was deleted, unless the ${op} used no barrier`
    : `may have lost ${what}, which would be older than expirySeconds`;
  const remedy = 'Restore the record, or settle the step by hand and use "assent txn resolve"';
  return failRequest(
    branch,
    new Error(`the barrier ${problem}. This ${own.op} was not run. ${remedy}`),
  );
}

/** Handles a stored refusal, for a call whose row already existed with this `reason`. */
export function checkFoundRow(branch: Branch, own: BarrierRow, reason: unknown): void {
  if (reason === ACTION_REFUSED) sequenceOf(branch).refusedActions.add(own.barrierId);
  if (reason !== REFUSED) return;
  const error = new FailureError(`${nameOf(own)} was refused in an earlier request`);
  storedRefusals.add(error);
  throw error;
}

/** Undefined if nothing is left to wait for. */
function storeRefusals(branch: Branch): Promise<void> | undefined {
  const sequence = sequenceOf(branch);
  const fail = (error: unknown): never => {
    throw notStoredError(branch, error);
  };
  for (const store of sequence.unstored.splice(0)) {
    try {
      const stored = store();
      if (isPromise(stored)) waitFor(sequence, stored.then(checkStored).catch(fail));
      else checkStored(stored);
    } catch (error) {
      fail(error);
    }
  }
  return sequence.storing;
}

function waitFor(sequence: Sequence, stored: Promise<void>): void {
  const storing = Promise.all([sequence.storing, stored]).then(() => {
    if (sequence.storing === storing) delete sequence.storing;
  });
  // A synchronous call does not wait for it.
  storing.catch(() => undefined);
  sequence.storing = storing;
}

function notStoredError(branch: Branch, cause: unknown): Error {
  const message = `the refusal of a barrier call was not stored: ${messageOf(cause)}`;
  return failRequest(branch, new Error(message, { cause }));
}

function failRequest(branch: Branch, error: Error): Error {
  branch.calls.failAtEnd(error);
  return error;
}

function earlierFailureError(cause: unknown): UsageError {
  return new UsageError(
    `a barrier call must not be retried or followed by another after an error. Rethrow the error, so that the request is retried, or throw a FailureError to refuse: ${messageOf(cause)}`,
    cause,
  );
}

function cannotWaitError(): Error {
  return new Error(
    'a SQLite barrier cannot wait until the refusal of an earlier call is stored. The retry of this request will continue',
  );
}
