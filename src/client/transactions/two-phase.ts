// Runs the initiator's function of a TCC or an XA transaction.
//
// Invariants
//   DI5. Those of one attempt that have derived gids run one at a time, unless one starts the other.
//        A prepare has no content to compare, so in a repeat with another order, a transaction that
//        has committed could take the position of one that has not.

import { AsyncLocalStorage } from 'node:async_hooks';
import {
  abortAfter,
  type BranchContext,
  type Context,
  newTransaction,
  type StartOptions,
  type TransactionSpec,
} from '../context.ts';
import { CallTracker } from '../core/calls.ts';
import { type Attempt, isInAttempt, type RequestId } from '../core/default-ids.ts';
import { markOutcomeUnknown, messageOf, RefusedError, UnavailableError } from '../core/errors.ts';
import { BranchIds } from '../core/gid.ts';
import { isRolledBack } from '../core/id-sequence.ts';
import { prepareNew } from './prepare.ts';

const NOT_ABORTED = {
  submitted: 'another call with this gid has submitted it',
  unknown: 'its abort has failed too, so a repeat of the call may commit it',
};

type Execute<T> = (transaction: TransactionSpec, branches: BranchContext) => Promise<T>;

/** The transactions that an attempt, or the function of one transaction, has started. */
interface Siblings {
  readonly attempt: Attempt;
  lastEnd?: Promise<void> | undefined;
}

const outermost = new WeakMap<Attempt, Siblings>();
const nested = new AsyncLocalStorage<Siblings>();

function siblingsIn(attempt: Attempt): Siblings {
  const own = nested.getStore();
  if (own?.attempt === attempt) return own;
  const siblings = outermost.get(attempt) ?? { attempt };
  outermost.set(attempt, siblings);
  return siblings;
}

async function inTurn<T>(attempt: Attempt, run: () => Promise<T>): Promise<T> {
  const siblings = siblingsIn(attempt);
  const earlierEnd = siblings.lastEnd;
  let end = (): void => undefined;
  const ownEnd = new Promise<void>((resolve) => {
    end = resolve;
  });
  siblings.lastEnd = ownEnd;
  try {
    if (earlierEnd !== undefined) await earlierEnd;
    return await nested.run({ attempt }, run);
  } finally {
    if (siblings.lastEnd === ownEnd) siblings.lastEnd = undefined;
    // If this error ends the attempt, the next transaction must not pass for its fallback (DI3).
    process.nextTick(end);
  }
}

/** The cluster aborts if an earlier attempt with this gid has left other branches. */
function branchCount(count: number): { readonly requestExtra: Record<string, string> } {
  return { requestExtra: { branch_count: String(count) } };
}

async function prepareAndRun<T>(
  context: Context,
  [spec, id]: readonly [Omit<TransactionSpec, 'gid'>, RequestId],
  execute: Execute<T>,
  options: StartOptions,
): Promise<T> {
  const [calls, ids] = [new CallTracker(), new BranchIds()];
  const prepared = await prepareNew(context, id, { ...spec, ...branchCount(0) }, options);
  const transaction = { ...spec, gid: prepared.gid };
  const branches = { calls, ids, signal: options.signal };
  let value: T;
  try {
    value = await context.clock.working(() =>
      calls.within(async () => await execute(transaction, branches)),
    );
  } catch (error) {
    const end = await abortAfter(context, transaction, messageOf(error));
    if (end === 'aborted') throw await prepared.reportRollback(error);
    if (id.attempt !== undefined)
      throw await prepared.reportRollback(error, () => context.coordinator.abort(transaction));
    // Only repeated code can be run again without the application's knowing.
    if (end === 'unknown' && !isInAttempt()) throw error;
    const message = `${transaction.gid} has failed in this call, but ${NOT_ABORTED[end]}`;
    throw new UnavailableError(message, 'unknown', error);
  }
  try {
    await context.coordinator.submit({ ...transaction, ...branchCount(ids.count) }, options);
  } catch (error) {
    if (isRolledBack(error)) throw await prepared.reportRollback(error);
    prepared.noteRollback();
    // Only a RefusedError says whether the branches were rolled back. They have already run, so any
    // other error must not claim that nothing took effect.
    throw error instanceof RefusedError ? error : markOutcomeUnknown(error);
  }
  return value;
}

/**
 * Prepares, runs `execute`, then submits. Aborts and throws if `execute` throws or leaves a call
 * unawaited. A submit with an unknown outcome is not aborted.
 */
export async function runAndSubmit<T>(
  context: Context,
  transactionType: 'tcc' | 'xa',
  execute: Execute<T>,
  options: StartOptions,
): Promise<T> {
  const created = newTransaction(context, transactionType, options);
  const run = (): Promise<T> => prepareAndRun(context, created, execute, options);
  const { attempt } = created[1];
  return await (attempt === undefined ? run() : inTurn(attempt, run));
}
