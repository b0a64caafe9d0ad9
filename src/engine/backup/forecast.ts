// Predicts what a restored cluster will first do with an unfinished transaction once it is released
// from quarantine, in which it calls no service. It asks the transaction's pattern (saga, TCC, …),
// as a new leader would. The cluster that made the backup may have done otherwise
// (docs/operations/restore.md).

import { isParked } from '../execution/index.ts';
import { createPatterns, type NextActions, NO_UNCOMMITTED_PROGRESS } from '../patterns/index.ts';
import type { Transaction, TransactionStatus, TransactionType } from '../transaction/index.ts';
import { plannedTime } from '../transaction/index.ts';

/** What a restored cluster will first do with an unfinished transaction once it is released. */
export interface Forecast {
  readonly gid: string;
  readonly type: TransactionType;
  readonly status: TransactionStatus;
  /** `rollBack`: the restored cluster would decide to roll back, usually because of a timeout. */
  readonly onRelease: 'rollBack' | 'goOn' | 'wait';
  readonly detail: string;
}

const PATTERNS = createPatterns();

export function forecastOf(transaction: Transaction, nowMs: number): Forecast {
  const { gid, type, status } = transaction.state;
  const next = isParked(transaction, nowMs)
    ? undefined
    : PATTERNS[transaction.definition.kind]?.next(transaction, nowMs, NO_UNCOMMITTED_PROGRESS);
  return { gid, type, status, ...describeNext(transaction, next, nowMs) };
}

function describeNext(
  { definition, state }: Transaction,
  next: NextActions | undefined,
  nowMs: number,
): Pick<Forecast, 'onRelease' | 'detail'> {
  if (next === undefined) return { onRelease: 'wait', detail: 'it is parked' };
  const decision = next.record?.decision;
  if (decision !== undefined) {
    return 'reason' in decision && state.status !== 'aborting'
      ? { onRelease: 'rollBack', detail: decision.reason }
      : { onRelease: 'goOn', detail: `its status becomes ${decision.to}` };
  }
  const first = definition.branches[next.call[0] ?? -1];
  if (first !== undefined) {
    const more = next.call.length > 1 ? `, and ${next.call.length - 1} more` : '';
    return { onRelease: 'goOn', detail: `it calls ${first.op} ${first.branchId}${more}` };
  }
  const waitUntilMs = plannedTime(next.waitUntilMs);
  const bound =
    waitUntilMs === undefined ? '' : `, for ${Math.ceil((waitUntilMs - nowMs) / 1000)} s at most`;
  return { onRelease: 'wait', detail: `it waits for ${next.waitingFor()}${bound}` };
}
