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
//        stored only if the handler goes on: before its next call, or before it responds.
//   BS3. A call that misses a record which it was told to expect fails, and records nothing.
//   BS4. So does a compensation that would undo something under a reused gid.

import type { Branch } from '../branches/branch.ts';
import { FailureError, messageOf, refusalIn, UsageError } from '../core/errors.ts';
import { isPromise } from '../core/realms.ts';
import { lateActionErrors } from './results.ts';
import {
  ACTION_REFUSED,
  type BarrierRow,
  type BarrierRows,
  barrierRows,
  type InsertResult,
  originOf,
  REFUSED,
  type RefusalOutcome,
  WENT_ON,
} from './rules.ts';

export interface BarrierCall<T> {
  transact(rows: BarrierRows): T;
  /** Stores a refusal in this row, which blocks the call, unless another request was first. */
  storeRefusal(own: BarrierRow): RefusalOutcome | Promise<RefusalOutcome>;
  checkBack(): unknown;
  /** Set if `transact` returns no promise, so that the call cannot wait. */
  readonly isSynchronous?: true;
}

interface Failures {
  /** The first error that was not a refusal. */
  error?: { readonly cause: unknown };
  /** One function for each refusal that is not stored yet, which stores it. */
  readonly unstored: (() => RefusalOutcome | Promise<RefusalOutcome>)[];
  /** Settles when the refusals that were taken from `unstored` are stored. */
  storing?: Promise<void>;
}

const failuresByBranch = new WeakMap<Branch, Failures>();
const storedRefusals = new WeakSet<object>();
/** The barrier ids of a compensation's calls whose action was refused. */
const refusedActions = new WeakMap<Branch, Set<string>>();
/** Each repeat stores one more refusal, and reads the earlier ones. This bounds what it costs. */
const NEXT_CALLS_MAX = 3;

/** Every barrier call of a handler runs through this. */
export function runInSequence<T>(branch: Branch, call: BarrierCall<T>): T {
  // A two-phase message's local transaction needs no such checks: it is never redelivered, and its
  // retry gets the same barrier number.
  if (branch.local !== undefined) {
    return branch.local.follow(
      () => call.transact(barrierRows(branch)),
      () => call.checkBack(),
    );
  }
  const failures = failuresByBranch.get(branch);
  if (failures?.error !== undefined)
    throw failRequest(branch, earlierFailureError(failures.error.cause));
  const rows = barrierRows(branch);
  const record = (error: unknown): void => {
    recordFailure(branch, error, () => call.storeRefusal(rows.own));
    // The cluster trusts a pivot's refusal only if the receipt shows that it is stored (BS2).
    if (branch.hints.isPivot && isRefusal(error)) branch.recorded.push(rows.own.barrierId);
  };
  try {
    const storing = failures && storeRefusals(branch, failures);
    if (storing !== undefined && call.isSynchronous) throw failRequest(branch, cannotWaitError());
    const transact = (): T => transactOrRefuse(branch, call, rows);
    const result = storing === undefined ? transact() : (storing.then(transact) as T);
    const committed = (): void => {
      const { origin, own } = rows;
      branch.recorded.push(own.barrierId);
      if (branch.hints.isPivot) watchPivot(branch, call, own);
      if (origin === undefined || refusedActions.get(branch)?.has(own.barrierId) !== true) return;
      // Without a further barrier call, the work of the action's next call would never be undone.
      const problem = `the action went on to another barrier call after its call ${own.barrierId} was refused. The ${own.op} must make one barrier call for each, in the same order`;
      requireNextCall(branch, call, origin, problem);
    };
    if (isPromise(result)) result.then(committed, record);
    else committed();
    return result;
  } catch (error) {
    record(error);
    throw error;
  }
}

function isRefusal(error: unknown): error is FailureError {
  return error instanceof FailureError && refusalIn(error) !== undefined;
}

/** A refusal after this call is outside the barrier, so it must block a delayed attempt's next call. */
function watchPivot(branch: Branch, call: BarrierCall<unknown>, own: BarrierRow): void {
  const next = Number(own.barrierId) + 1;
  branch.calls.checkAtEnd(async (failure) => {
    if (failure === undefined || branch.barrierCount >= next) return;
    checkStored(await call.storeRefusal({ ...own, barrierId: String(next).padStart(2, '0') }));
  });
}

/** Whether the cluster takes this refusal for final, and no compensation has blocked the call (BS2). */
function isStoredAtOnce({ hints, op, transactionType }: Branch, refusal: Error): boolean {
  if (lateActionErrors.has(refusal)) return false;
  if (op === 'action' && transactionType !== 'msg') return !hints.isRetried;
  return hints.isPivot || op === 'try';
}

/** Stores a final refusal before it is thrown (BS2). */
function transactOrRefuse<T>(branch: Branch, call: BarrierCall<T>, rows: BarrierRows): T {
  const failed = (error: unknown): Promise<never> => {
    if (!isRefusal(error)) throw error;
    watchFallback(branch, call, rows.own, error);
    if (storedRefusals.has(error) || !isStoredAtOnce(branch, error)) throw error;
    const storing = storeRefusals(branch, { unstored: [() => call.storeRefusal(rows.own)] });
    if (storing === undefined) throw error;
    return storing.then(() => Promise.reject(error));
  };
  try {
    const result = call.transact(rows);
    return isPromise(result) ? (result.catch(failed) as T) : result;
  } catch (error) {
    return failed(error) as T;
  }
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
  const { op, barrierId, branchId, gid } = own;
  if (reason === ACTION_REFUSED) {
    refusedActions.set(branch, (refusedActions.get(branch) ?? new Set<string>()).add(barrierId));
  }
  if (reason !== REFUSED) return;
  const error = new FailureError(
    `barrier call ${barrierId} of the ${op} of branch ${branchId} of ${gid} was refused in an earlier request`,
  );
  storedRefusals.add(error);
  throw error;
}

/**
 * A repeat must go on after a refusal if an earlier request did. Otherwise a handler that catches
 * only its own FailureError subclass would refuse a request whose fallback has taken effect.
 */
function watchFallback(
  branch: Branch,
  call: BarrierCall<unknown>,
  own: BarrierRow,
  refusal: Error,
): void {
  const isLast = (): boolean => branch.barrierCount <= Number(own.barrierId);
  // A fallback to a provider leaves no row of its own. The first request to end decides this one.
  const fallback = { ...own, barrierId: `${own.barrierId}-on` };
  branch.calls.unlessFailure(async () => {
    if (!isLast()) return;
    const failures = failuresByBranch.get(branch);
    if (failures !== undefined) await storeRefusals(branch, failures);
    await call.storeRefusal({ ...fallback, reason: WENT_ON });
  });
  if (!storedRefusals.has(refusal)) return;
  const problem = `${refusal.message}, which went on. Its repeat must too: catch FailureError itself`;
  requireNextCall(branch, call, own, problem);
  branch.calls.checkAtEnd(async (failure) => {
    if (failure !== refusal || !isLast()) return;
    const outcome = await call.storeRefusal(fallback);
    if (outcome !== 'stored' && outcome.found === WENT_ON) throw new UsageError(problem);
  });
}

/**
 * If the handler succeeds or refuses without a call after the refused one, this blocks the next
 * call of other requests, and fails the request if one has taken effect.
 */
function requireNextCall(
  branch: Branch,
  call: BarrierCall<unknown>,
  refused: BarrierRow,
  problem: string,
): void {
  branch.calls.checkAtEnd(async () => {
    const last = Number(refused.barrierId);
    if (branch.barrierCount > last) return;
    for (let next = last + 1; next <= last + NEXT_CALLS_MAX; next += 1) {
      const outcome = await call.storeRefusal({
        ...refused,
        barrierId: String(next).padStart(2, '0'),
      });
      if (outcome === 'stored') return;
      const isBlocked =
        outcome.found !== refused.op && originOf(String(outcome.found)) !== undefined;
      if (outcome.found !== REFUSED && !isBlocked) throw new UsageError(problem);
    }
  });
}

function recordFailure(branch: Branch, error: unknown, store: Failures['unstored'][number]): void {
  const failures = failuresByBranch.get(branch) ?? { unstored: [] };
  failuresByBranch.set(branch, failures);
  if (!isRefusal(error)) failures.error ??= { cause: error };
  else if (!storedRefusals.has(error) && !isStoredAtOnce(branch, error))
    failures.unstored.push(store);
}

/** Undefined if nothing is left to wait for. */
function storeRefusals(branch: Branch, failures: Failures): Promise<void> | undefined {
  const fail = (error: unknown): never => {
    const message = `the refusal of a barrier call was not stored: ${messageOf(error)}`;
    throw failRequest(branch, new Error(message, { cause: error }));
  };
  for (const store of failures.unstored.splice(0)) {
    try {
      const stored = store();
      if (isPromise(stored)) waitFor(failures, stored.then(checkStored).catch(fail));
      else checkStored(stored);
    } catch (error) {
      fail(error);
    }
  }
  return failures.storing;
}

function waitFor(failures: Failures, stored: Promise<void>): void {
  const storing = Promise.all([failures.storing, stored]).then(() => {
    if (failures.storing === storing) delete failures.storing;
  });
  // A synchronous call does not wait for it.
  storing.catch(() => undefined);
  failures.storing = storing;
}

function checkStored(outcome: RefusalOutcome): void {
  if (outcome === 'stored' || outcome.found === REFUSED) return;
  throw new Error('another request has made or compensated the same call');
}

function failRequest(branch: Branch, error: Error): Error {
  branch.calls.failAtEnd(error);
  return error;
}

function earlierFailureError(cause: unknown): UsageError {
  return new UsageError(
    `a barrier call must not be retried or followed by another after an error. Let the error through, so that the request is repeated, or throw a FailureError to refuse: ${messageOf(cause)}`,
    cause,
  );
}

function cannotWaitError(): Error {
  return new Error(
    'a SQLite barrier cannot wait until the refusal of an earlier call is stored. The repeated request goes on',
  );
}
