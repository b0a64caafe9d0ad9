// Adds a transaction's status and outcome to a reply, so that no client has to read them from its
// message. They come from this node's state, so they do not depend on the leader's release.

import type { Coordinator, OperationOutcome } from '../../engine/operations/index.ts';
import { leavesOnlyUncompensated, outcomeOf } from '../../engine/patterns/index.ts';
import { isRollback, type Transaction } from '../../engine/transaction/index.ts';
import { operationReply, type Reply, type TransactionFacts } from '../listener/reply.ts';

export function factsOf(transaction: Transaction): TransactionFacts {
  const { status } = transaction.state;
  if (!isRollback(status)) return { status, outcome: 'unknown' };
  if (leavesOnlyUncompensated(transaction))
    return { status, outcome: 'unknown', remains: 'uncompensated' };
  return { status, outcome: outcomeOf(transaction) };
}

/** Reads only for a refusal, and for the success of a request that `rollsBack` the transaction. */
export function replyTo(
  coordinator: Coordinator,
  gid: string,
  applied: OperationOutcome,
  rollsBack = false,
): Reply | Promise<Reply> {
  const reply = operationReply(applied, gid);
  if (reply.kind !== 'failure' && !(rollsBack && reply.kind === 'success')) return reply;
  return coordinator.readBack(gid).then((found): Reply => {
    if (found.kind === 'value') return found.value ? { ...reply, ...factsOf(found.value) } : reply;
    // Without an outcome, a client would judge the rollback by its own branches, as with dtm.
    return reply.kind === 'success' ? { ...reply, outcome: 'unknown' } : reply;
  });
}
