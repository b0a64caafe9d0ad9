// The status that operators see and filter by. A typed workflow is `prepared` all its life, so it
// is shown with what it is doing instead. Pure.

import type { Transaction, TransactionStatus } from '../transaction/index.ts';
import { activityOf } from './typed-workflows/activity.ts';
import { isCancelled } from './typed-workflows/failure.ts';

export type ShownStatus =
  | TransactionStatus
  | 'running'
  | 'sleeping'
  | 'waiting'
  | 'cancelled'
  | 'continued';

export function shownStatusOf(transaction: Transaction, nowMs: number): ShownStatus {
  const { status, lineage } = transaction.state;
  if (lineage?.runOf !== undefined) return 'continued';
  if (status === 'failed' && isCancelled(transaction)) return 'cancelled';
  return activityOf(transaction, nowMs).activity ?? status;
}

/** The stored statuses of the transactions that can be shown with this one. */
export function storedStatusesOf(shown: ShownStatus): readonly TransactionStatus[] {
  switch (shown) {
    case 'running':
      return ['prepared', 'submitted'];
    case 'sleeping':
    case 'waiting':
      return ['prepared'];
    case 'cancelled':
      return ['failed'];
    case 'continued':
      return ['succeed'];
    case 'prepared':
    case 'submitted':
    case 'aborting':
    case 'succeed':
    case 'failed':
      return [shown];
  }
}

export function isStoredStatus(shown: ShownStatus): boolean {
  return storedStatusesOf(shown)[0] === shown;
}
