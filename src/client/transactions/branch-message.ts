// A two-phase message that commits with a barrier call of the enclosing handler or step.
//
// Invariants
//   BW1. The message's row is inserted by the call that takes effect, and by no other. So the branch's
//        own row decides what happens once, what is refused for good, and what is compensated.
//   BW2. An aborted message therefore proves only that its own attempt has not committed, and a retry
//        goes on with the next gid.

import { type BarrierRow, FIRST_BARRIER, MSG_BRANCH, MSG_OP } from '../barrier/rules.ts';
import { type PendingMessage, pendingMessages } from '../barrier/sequence.ts';
import type { Branch } from '../branches/branch.ts';
import { type Context, gidOf } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { isRolledBack } from '../core/doubt.ts';
import { AlreadyEndedError, messageOf, RefusedError, UsageError } from '../core/errors.ts';
import { derivedGid } from '../core/gid.ts';
import { remembered, type TransactionRequest } from './transaction.ts';

/** Each check-back that finds no commit uses up one gid. */
const GIDS_MAX = 1_000;
const WAS_SUBMITTED = /^current status '(succeed|submitted)', cannot prepare/;

export async function doAndSubmitWithin<T>(
  context: Context,
  [branch, first]: readonly [Branch, TransactionRequest],
  business: () => Promise<T>,
  options: CallOptions,
): Promise<T> {
  if (branch.op === MSG_OP || pendingMessages.has(branch))
    throw new UsageError('doAndSubmitWithin cannot be nested in another message');
  const { request, hasEnded } = await prepareOpenGid(context, first, options).catch(retried);
  const message: PendingMessage = { row: rowOf(request.gid) };
  const callsBefore = branch.barrierCount;
  pendingMessages.set(branch, message);
  let value: T;
  try {
    value = await business();
  } finally {
    pendingMessages.delete(branch);
  }
  if (branch.barrierCount === callsBefore)
    throw new UsageError(
      'the function has made no barrier call with its branch, so nothing is sent. Call barrier.call(branch, …) inside the function',
    );
  // Without a commit, as after the compensation, the check-back aborts the message.
  if (!hasEnded && (await message.store?.read(message.row)) === MSG_OP)
    await context.coordinator.submit(request, options).catch(retried);
  return value;
}

/** No error of the message may pass for the branch's refusal, or justify a fallback. */
function retried(cause: unknown): never {
  throw new Error(`the message needs a retry of this call: ${messageOf(cause)}`, { cause });
}

function rowOf(gid: string): BarrierRow {
  const ids = { gid, branchId: MSG_BRANCH, op: MSG_OP, barrierId: FIRST_BARRIER };
  return { transactionType: 'msg', ...ids, reason: MSG_OP };
}

/** Prepares the first gid that is not aborted (BW2). */
async function prepareOpenGid(
  context: Context,
  first: TransactionRequest,
  options: CallOptions,
): Promise<{ readonly request: TransactionRequest; readonly hasEnded: boolean }> {
  for (let count = 0; count < GIDS_MAX; count += 1) {
    const gid = count === 0 ? first.gid : derivedGid(first.gid, MSG_BRANCH, MSG_OP, String(count));
    let request = { ...first, gid };
    try {
      await gidOf(context, gid).send((isRemembered) => {
        request = remembered({ ...first, gid }, isRemembered);
        return context.coordinator.prepare(request, options);
      });
      return { request, hasEnded: false };
    } catch (error) {
      if (error instanceof RefusedError && WAS_SUBMITTED.test(error.message))
        return { request, hasEnded: false };
      if (error instanceof AlreadyEndedError && error.ending === 'succeeded')
        return { request, hasEnded: true };
      if (!isRolledBack(error)) throw error;
    }
  }
  throw new Error(`${first.gid} was aborted ${GIDS_MAX} times`);
}
