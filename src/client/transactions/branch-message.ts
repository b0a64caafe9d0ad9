// A two-phase message that commits with a barrier call of the enclosing handler or step.
//
// Invariants
//   BW1. The message's row is inserted by the call that takes effect, and by no other. So the branch's
//        own row decides what happens once, what is refused for good, and what is compensated.
//   BW2. An aborted message therefore proves only that its own attempt has not committed, and a retry
//        goes on with the next gid.
//   BW3. A call whose committed message was aborted is no success, because that message is lost.
//   BW4. Under a gid that was submitted with other content, a call can only be a repeat. If it ran,
//        nothing would send its message.

import { MSG_BRANCH, MSG_OP, messageRow } from '../barrier/rules.ts';
import { type PendingMessage, pendingMessages } from '../barrier/sequence.ts';
import type { Branch } from '../branches/branch.ts';
import { type Context, gidOf } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { isRolledBack } from '../core/doubt.ts';
import {
  AlreadyEndedError,
  GidTakenError,
  messageOf,
  RefusedError,
  UsageError,
} from '../core/errors.ts';
import { derivedGid, newGid } from '../core/gid.ts';
import { remembered, type TransactionRequest } from './transaction.ts';
import { outcomeOfRollback } from './transaction-record.ts';

/** Each retry prepares the numbered gids again. After so many, each attempt has a random one. */
const NUMBERED_GIDS_MAX = 16;
const WAS_SUBMITTED = /^current status '(succeed|submitted)', cannot prepare/;

/**
 * `other`: an earlier attempt has prepared the gid with other content, and may have committed.
 * `taken`: that attempt, or an unrelated sender, has submitted the gid (BW4).
 */
type GidState = 'open' | 'ended' | 'aborted' | 'other' | 'taken';

interface TriedGid {
  readonly request: TransactionRequest;
  readonly state: GidState;
}

export async function doAndSubmitWithin<T>(
  context: Context,
  [branch, first, barrierName]: readonly [Branch, TransactionRequest, string | undefined],
  business: () => Promise<T>,
  options: CallOptions,
): Promise<T> {
  if (branch.op === MSG_OP || pendingMessages.has(branch))
    throw new UsageError('doAndSubmitWithin cannot be nested in another message');
  const tried = await prepareOpenGid(context, first, options).catch(retried);
  const message: PendingMessage = {
    row: messageRow(tried[0].request.gid),
    isTaken: tried[0].state === 'taken',
    barrierName,
  };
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
  for (const { request, state } of tried) {
    if (state === 'ended' || state === 'taken') break;
    if ((await message.store?.read(messageRow(request.gid))) !== MSG_OP) continue;
    const { gid } = request;
    if (state !== 'aborted') {
      const bare = { gid, transactionType: 'msg', options: {} } as const;
      await context.coordinator.submit(state === 'open' ? request : bare, options).catch(retried);
    } else if (branch.calls.refusal === undefined)
      throw new Error(
        `the message ${gid} has committed, but was aborted, so nothing has sent it. Its check-back must read the database of the function's first barrier call. Send it by hand, and use "assent txn resolve"`,
      );
    break;
  }
  return value;
}

/** No error of the message may pass for the branch's refusal, or justify a fallback. */
function retried(cause: unknown): never {
  throw new Error(`the message needs a retry of this call: ${messageOf(cause)}`, { cause });
}

/** Prepares the first gid that this attempt can use (BW2). Returns it, and then the earlier ones. */
async function prepareOpenGid(
  context: Context,
  first: TransactionRequest,
  options: CallOptions,
): Promise<readonly [TriedGid, ...TriedGid[]]> {
  const earlier: TriedGid[] = [];
  for (let count = 0; count <= NUMBERED_GIDS_MAX; count += 1) {
    const name = count === NUMBERED_GIDS_MAX ? newGid() : String(count);
    const gid = count === 0 ? first.gid : derivedGid(first.gid, MSG_BRANCH, MSG_OP, name);
    let request = { ...first, gid };
    const state = await gidOf(context, gid)
      .send((isRemembered) => {
        request = remembered({ ...first, gid }, isRemembered);
        return context.coordinator.prepare(request, options);
      })
      .then((): GidState => 'open', stateAfter);
    if (state !== 'aborted' && state !== 'other') return [{ request, state }, ...earlier];
    earlier.push({ request, state });
  }
  throw new Error(`a new gid for ${first.gid} was rejected`);
}

/** What the rejection of a prepare says about its gid. Rethrows any other error. */
function stateAfter(error: unknown): GidState {
  if (error instanceof RefusedError && WAS_SUBMITTED.test(error.message)) return 'open';
  if (error instanceof AlreadyEndedError && error.ending === 'succeeded') return 'ended';
  if (isRolledBack(error)) return 'aborted';
  const other = error instanceof GidTakenError ? error.transaction : undefined;
  if (other?.transactionType !== 'msg') throw error;
  if (other.status === 'prepared') return 'other';
  if (other.status === 'submitted' || other.status === 'succeed') return 'taken';
  if (outcomeOfRollback(other) === 'none') return 'aborted';
  throw error;
}
