// A rollback that was accepted, and has not begun because a pivot has succeeded or may have. Pure.

import { isRunning, pendingEndingOf, sagaCancellationOf } from '../patterns/index.ts';
import type { Transaction } from '../transaction/index.ts';

type Cause = 'cancellation' | 'timeout' | 'retry_limit' | 'parent';

/** What has asked for it. Undefined: none is pending. */
export function pendingRollbackOf(transaction: Transaction): Cause | undefined {
  const { definition, state } = transaction;
  if (definition.kind === 'saga') return sagaCauseOf(transaction);
  if (definition.kind !== 'typedWorkflow' || !isRunning(state)) return undefined;
  const cause = pendingEndingOf(transaction)?.cause;
  if (cause === undefined || cause === 'timeout') return cause;
  if (cause === 'exhausted') return 'retry_limit';
  return cause.startsWith('parent') ? 'parent' : 'cancellation';
}

function sagaCauseOf(saga: Transaction): Cause | undefined {
  const { status, branches } = saga.state;
  if (status !== 'submitted' || sagaCancellationOf(saga) !== 'pending') return undefined;
  const reason = branches.find(({ details }) => details?.pendingRollback)?.details?.pendingRollback;
  if (reason?.startsWith('Timeout after') === true) return 'timeout';
  return reason?.startsWith('RetryCount') === true ? 'retry_limit' : 'cancellation';
}
