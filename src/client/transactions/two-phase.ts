// Runs the initiator's function of a TCC or an XA transaction.

import {
  abortAfter,
  type BranchContext,
  type Context,
  newTransaction,
  remainsOfRollback,
  type StartOptions,
  sendNew,
  type TransactionSpec,
} from '../context.ts';
import { isInAttempt } from '../core/attempt.ts';
import { CallTracker } from '../core/calls.ts';
import { isRolledBack } from '../core/doubt.ts';
import {
  markOutcomeUnknown,
  messageOf,
  RefusedError,
  UnavailableError,
  withOutcome,
} from '../core/errors.ts';
import { BranchIds } from '../core/gid.ts';
import type { RequestId } from '../core/request-id.ts';

const NOT_ABORTED = {
  submitted: 'another call with this gid has submitted it',
  unknown: 'its abort has failed too, so a retry of the call may commit the transaction',
};

const WAS_CANCELLED =
  '. This TCC was cancelled, and its gid cannot run again. To go on, use a new gid with a counter, and count up only past TCCs that are rolled back. See "Go on after a cancelled TCC" in docs/patterns.md';

type Execute<T> = (transaction: TransactionSpec, branches: BranchContext) => Promise<T>;

/** The cluster aborts if an earlier attempt with this gid has left other branches. */
function branchCount(count: number): { readonly requestExtra: Record<string, string> } {
  return { requestExtra: { branch_count: String(count) } };
}

async function prepareAndRun<T>(
  context: Context,
  [transaction, id]: readonly [TransactionSpec, RequestId],
  execute: Execute<T>,
  options: StartOptions,
): Promise<T> {
  const [calls, ids] = [new CallTracker(), new BranchIds()];
  await sendNew(context, 'prepare', [{ ...transaction, ...branchCount(0) }, id], options).catch(
    (error: unknown) => {
      if (transaction.transactionType === 'tcc' && isRolledBack(error))
        (error as Error).message += WAS_CANCELLED;
      throw error;
    },
  );
  const branches = { calls, ids, signal: options.signal, withoutCancel: new Set<string>() };
  let value: T;
  try {
    value = await context.clock.working(() =>
      calls.within(async () => await execute(transaction, branches)),
    );
  } catch (error) {
    const { end, stated } = await abortAfter(context, transaction, messageOf(error));
    const own = branches.withoutCancel.size > 0 ? 'uncompensated' : 'none';
    if (end === 'aborted') {
      const remains = await remainsOfRollback(context, transaction, stated, own);
      throw withOutcome(error, remains);
    }
    // Only a handler or a step can be run again without the application's knowing.
    if (end === 'unknown' && !isInAttempt()) throw withOutcome(error, 'unknown');
    const message = `${transaction.gid} has failed in this call, but ${NOT_ABORTED[end]}`;
    throw new UnavailableError(message, 'unknown', error);
  }
  try {
    await context.coordinator.submit({ ...transaction, ...branchCount(ids.count) }, options);
  } catch (error) {
    if (isRolledBack(error)) throw error;
    // Only a RefusedError says whether the branches were rolled back. They have already run, so any
    // other error must not claim that nothing took effect.
    throw error instanceof RefusedError ? error : markOutcomeUnknown(error);
  }
  return value;
}

/**
 * Prepares, runs `business`, then submits. Aborts and throws if `business` throws or leaves a call
 * unawaited. A submit with an unknown outcome is not aborted.
 */
export async function runAndSubmit<Handle, T>(
  context: Context,
  transactionType: 'tcc' | 'xa',
  Pattern: new (context: Context, transaction: TransactionSpec, branches: BranchContext) => Handle,
  business: (handle: Handle) => Promise<T>,
  options: StartOptions,
): Promise<T> {
  const created = newTransaction(context, transactionType, options);
  const execute: Execute<T> = (...args) => business(new Pattern(context, ...args));
  return await prepareAndRun(context, created, execute, options);
}
