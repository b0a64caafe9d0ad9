// A planned transaction is one whose gid a feature has handed out, and which it creates later. Until
// then, reads get a placeholder, because "not found" would tell a client that nothing will happen.

import {
  type Extensions,
  isFinal,
  REASON_BYTES_MAX,
  type Transaction,
  truncateText,
} from '../transaction/index.ts';

/** No client can set these. They are stored as JSON, and older nodes ignore them. */
export interface ScheduleExtensions extends Extensions {
  /** The time of a schedule's run, which its children inherit. */
  readonly scheduledMs?: number;
  /** The schedule that has not created it yet, or never has. */
  readonly plannedBy?: string;
}

export function scheduleExtensionsOf({ definition }: Transaction): ScheduleExtensions {
  return definition.options.extensions ?? {};
}

/** The id of the schedule that has yet to create it, if it is a placeholder. */
export function plannerOf(transaction: Transaction): string | undefined {
  return isFinal(transaction.state.status)
    ? undefined
    : scheduleExtensionsOf(transaction).plannedBy;
}

/** To be saved as a new transaction, of which the feature's status listener then learns. */
export function cancelledBeforeStart(
  { definition, state }: Transaction,
  reason: string,
  timeMs: number,
): Transaction {
  const rollbackReason = truncateText(reason || 'cancelled', REASON_BYTES_MAX);
  const times = { createTimeMs: timeMs, updateTimeMs: timeMs, rollbackTimeMs: timeMs };
  return { definition, state: { ...state, ...times, status: 'failed', rollbackReason } };
}
