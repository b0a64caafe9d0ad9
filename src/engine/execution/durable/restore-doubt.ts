// A restored workflow that fails may have gone further in the old cluster. Those steps are in no
// journal, so its rollback cannot undo them, and its outcome is unknown.

import { isDurable, isRunning } from '../../patterns/index.ts';
import type { ReadableState } from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { restoredStartOf } from '../keys.ts';

export function withRestoreDoubt(
  stored: ReadableState,
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  const { definition, state } = after;
  const hasFailed = state.status === 'aborting' || state.status === 'failed';
  if (!hasFailed || before === undefined || !isRunning(before.state) || !isDurable(after))
    return after;
  // Had the old cluster got past that step, its key or barrier would have answered with a success.
  if (state.rollbackReason.startsWith('refused: ')) return after;
  if (restoredStartOf(stored, after, state.branches.length)?.reachedMs === undefined) return after;
  return { definition, state: { ...state, lineage: { ...state.lineage, mayLackSteps: true } } };
}
