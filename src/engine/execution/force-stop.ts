// A force stop ends a transaction at once, and undoes nothing.

import { attributionText, type RepairContext } from '../commands/index.ts';
import { REASON_BYTES_MAX, type Transaction, truncateText } from '../transaction/index.ts';

/**
 * Overrides a commit or rollback decision, which is otherwise final (architecture.md P3). Who did
 * it, and why, is recorded.
 */
export function forceStopped(
  { definition, state }: Transaction,
  { by, reason }: Pick<RepairContext, 'by' | 'reason'>,
  timeMs: number,
): Transaction {
  const forced = {
    by: truncateText(by, REASON_BYTES_MAX),
    reason: truncateText(reason, REASON_BYTES_MAX),
  };
  // An earlier rollback reason says more than the forced stop (docs/protocol.md §12.15).
  const stopped = truncateText(attributionText('force stopped', forced), REASON_BYTES_MAX);
  return {
    definition,
    state: {
      ...state,
      status: 'failed',
      updateTimeMs: timeMs,
      rollbackTimeMs: timeMs,
      rollbackReason: state.rollbackReason === '' ? stopped : state.rollbackReason,
      forced,
    },
  };
}
