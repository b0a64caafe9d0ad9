// What a call on commit does when another attempt has committed with its id.
//
// Invariant
//   OM4. It reports a repeat only for a commit that is durable, and not for one that a restore of the
//        cluster is known to have lost.

import { type Committed, messageRow } from '../barrier/rules.ts';
import { Branch } from '../branches/branch.ts';
import type { Context } from '../context.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { CommitUnknownError, messageOf } from '../core/errors.ts';
import { isJsonObject } from '../core/realms.ts';
import type { CheckBackBarrier } from '../queues/check-backs.ts';
import { bounded } from './cluster-watch.ts';
import type { TransactionRequest } from './transaction.ts';

const RESUBMIT_MS_MAX = 2_000;

export function bareMessage(gid: string): TransactionRequest {
  return { gid, transactionType: 'msg', options: {} };
}

/** On MongoDB, the claim may have read a commit that has not reached the majority. */
export async function checkDurable(
  barrier: CheckBackBarrier,
  id: string,
  { attemptGid = id }: Committed,
): Promise<void> {
  if (!('readsUnconfirmed' in barrier)) return;
  try {
    await barrier.queryPrepared(new Branch(messageRow(attemptGid)));
  } catch (error) {
    const message = `an earlier commit with the id ${id} has not reached the database's majority. A retry tells whether it stands: ${messageOf(error)}`;
    throw new CommitUnknownError(message, error);
  }
}

/**
 * Submits the attempt that has committed, so that it need not wait for its check-back. Throws if a
 * restore of the cluster may have lost that attempt.
 */
export async function resubmit(
  context: Context,
  id: string,
  { attemptGid = id, ageSeconds }: Committed,
): Promise<void> {
  const { coordinator } = context;
  if (!(coordinator instanceof HttpCoordinator)) return;
  const gaps = await bounded(context, RESUBMIT_MS_MAX, async (options) => {
    const route = `query?gid=${encodeURIComponent(attemptGid)}`;
    const { transaction, restore_gaps } = await coordinator.send(route, undefined, options);
    // The submit of a gid that the cluster has forgotten would create an empty message.
    if (attemptGid !== id && isJsonObject(transaction) && transaction['status'] === 'prepared')
      await coordinator.submit(bareMessage(attemptGid), options);
    return restore_gaps as readonly { min_age: number; max_age: number }[] | undefined;
  }).catch(() => undefined);
  const isLost = gaps?.some(
    (gap) => ageSeconds === undefined || (ageSeconds >= gap.min_age && ageSeconds <= gap.max_age),
  );
  if (isLost !== true) return;
  throw new CommitUnknownError(
    `the local transaction with the id ${id} has committed, but the cluster was restored from a backup that lacks ${attemptGid}, so its content may never have run. Reconcile it by hand`,
  );
}
