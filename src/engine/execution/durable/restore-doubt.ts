// A restored workflow that fails may have gone further in the old cluster. Those steps are in no
// journal, so its rollback cannot undo them, and its outcome is unknown. That holds after a refusal
// too, because the old cluster may have taken another path, such as a fallback.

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
  if (restoredStartOf(stored, after, state.branches.length)?.reachedMs === undefined) return after;
  return { definition, state: { ...state, lineage: { ...state.lineage, mayLackSteps: true } } };
}
