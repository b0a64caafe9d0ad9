// Why a typed workflow has failed, derived from its stored rollback reason. Pure.

import type { Transaction } from '../../transaction/index.ts';

type ExplicitKind = 'failed' | 'refused' | 'exhausted' | 'cancelled';

const KIND_PREFIX = /^(failed|refused|exhausted|cancelled)(?:: |$)/;

/** Splits off the reason's prefix. A cancellation by dtm's abort may have any reason. */
export function parseRollbackReason(stored: string): {
  readonly kind: ExplicitKind | 'timeout';
  readonly reason: string;
} {
  const [prefix = '', explicitKind] = KIND_PREFIX.exec(stored) ?? [];
  const reason = stored.slice(prefix.length);
  const defaultKind = reason.startsWith('Timeout after') ? 'timeout' : 'cancelled';
  return { kind: (explicitKind as ExplicitKind | undefined) ?? defaultKind, reason };
}

/** Whether a client, an operator or its parent has cancelled the workflow, and no force stop followed. */
export function isCancelled(transaction: Transaction): boolean {
  const { rollbackReason, forced } = transaction.state;
  if (
    rollbackReason === '' ||
    forced !== undefined ||
    transaction.definition.kind !== 'typedWorkflow'
  )
    return false;
  return parseRollbackReason(rollbackReason).kind === 'cancelled';
}
