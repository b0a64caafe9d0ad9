// Which of a transaction's calls go through a queue and to which workers, and when such a call has
// become needless.

import { itemWorkflowOf } from '../execution/index.ts';
import {
  isCallbackRow,
  isolationOfNextRun,
  type NextActions,
  needsWorker,
  type Pattern,
  rejectedUntilMs,
  withoutCallbackBackoff,
} from '../patterns/index.ts';
import { type Audience, audienceOf } from '../queues/index.ts';
import { nameOfTransaction, queueAddressOf, type Transaction } from '../transaction/index.ts';
import { isFromEarlierGeneration, progressOf, type StartedCall } from './branch-call.ts';
import type { Run } from './run.ts';

/** What the pattern says, except that a rejected workflow is due at once for other workers. */
export function nextActionsOf(run: Run, pattern: Pattern, nowMs: number): NextActions {
  const untilMs = rejectedUntilMs(run.transaction) ?? 0;
  if (untilMs <= nowMs) return pattern.next(run.transaction, nowMs, run);
  const actions = pattern.next(withoutCallbackBackoff(run.transaction), nowMs, run);
  return { ...actions, waitUntilMs: Math.min(untilMs, actions.waitUntilMs ?? untilMs) };
}

/** Undefined: the row's call goes to a service. */
export function audienceOfRow(transaction: Transaction, row: number): Audience | undefined {
  const { definition } = transaction;
  const branch = definition.branches[row];
  const address = isCallbackRow(branch) ? queueAddressOf(branch?.url) : undefined;
  if (address === undefined) return undefined;
  const { queue, barrier } = address;
  if (definition.kind === 'typedWorkflow') {
    const workflow = nameOfTransaction(definition) ?? '';
    const name = itemWorkflowOf(definition, workflow) ?? workflow;
    const isolation = isolationOfNextRun(transaction);
    return audienceOf(queue, { kind: 'workflow', name, workflow, isolation }, definition.gid);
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
