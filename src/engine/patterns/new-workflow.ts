// Creates a workflow of either kind. Its only row is the callback, whose op determines the kind.

import type { Transaction, TransactionDefaults, TransactionInput } from '../transaction/index.ts';
import { callbackRow } from './attempts.ts';
import { type CreationContext, NO_ORDERS, newTransaction } from './new-transaction.ts';
import { acquireLease } from './workflow-lease.ts';

export function newWorkflow(
  op: 'callback' | 'resume',
  input: TransactionInput,
  defaults: TransactionDefaults,
  at: CreationContext,
): Transaction {
  // A new workflow is always prepared: there is nothing to submit before it has run.
  const created = newTransaction(
    input,
    defaults,
    { ...at, submitted: false },
    {
      steps: [],
      payloads: [],
      branches: [callbackRow(op, input.queryPrepared ?? '')],
      concurrent: input.options.concurrent === true,
      orders: NO_ORDERS,
      defaultTimeoutMs: undefined,
    },
  );
  return input.workflowRun === undefined ? created : acquireLease(created, input.workflowRun, at);
}
