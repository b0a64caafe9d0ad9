// Which of a transaction's calls go through a queue, and when such a call has become needless.

import { isCallbackRow, needsWorker } from '../patterns/index.ts';
import { type Audience, audienceOf } from '../queues/index.ts';
import { nameOfTransaction, queueAddressOf, type Transaction } from '../transaction/index.ts';
import { isFromEarlierGeneration, progressOf, type StartedCall } from './branch-call.ts';

/** Undefined: the row's call goes to a service. */
export function audienceOfRow({ definition }: Transaction, row: number): Audience | undefined {
  const branch = definition.branches[row];
  const address = isCallbackRow(branch) ? queueAddressOf(branch?.url) : undefined;
  if (address === undefined) return undefined;
  const { queue, barrier } = address;
  if (definition.kind === 'typedWorkflow') {
    const name = nameOfTransaction(definition) ?? '';
    return audienceOf(queue, { kind: 'workflow', name }, definition.gid);
  }
  if (definition.type !== 'msg' || barrier === undefined) return undefined;
  return audienceOf(queue, { kind: 'checkBack', name: barrier }, definition.gid);
}

/** Whether a run has taken the workflow's lease or none is needed, or the message is decided. */
export function isQueueCallOver(transaction: Transaction, call: StartedCall): boolean {
  if (transaction.definition.type === 'msg') return transaction.state.status !== 'prepared';
  if (isFromEarlierGeneration(transaction, call) || !needsWorker(transaction)) return true;
  // A run that takes the lease counts an attempt of the callback.
  return progressOf(transaction, call.row).attemptCount >= call.attempt;
}
