// Applies the timeout of a typed workflow, in its plain or its all-or-nothing form.
//
// Invariants
//   PV8. An all-or-nothing timeout is an all-or-nothing cancellation at the deadline (PV6), and
//        happens once. In a child, a pivot elsewhere in the family holds it back too, because the
//        child's failure could end the parent after that pivot.

import {
  hasAllOrNothingTimeout,
  interruptedBy,
  withCancellationRequested,
} from '../../patterns/index.ts';
import type { ReadableState } from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import { hasPivotElsewhere } from './ancestors.ts';
import type { Relatives } from './child-reports.ts';
import { mayLackPivot } from './restore-doubt.ts';

interface TimeoutContext {
  readonly state: ReadableState;
  readonly table: Relatives;
  readonly timeMs: number;
  readonly clusterVersion?: number | undefined;
}

/** `rolledBack` is the workflow after a plain timeout. */
export function timedOut(
  context: TimeoutContext,
  stored: Transaction,
  rolledBack: Transaction,
): Transaction {
  if (!hasAllOrNothingTimeout(stored)) return interruptedBy('timeout', rolledBack, context);
  const { definition, state } = stored;
  const lineage = { ...state.lineage, hasTimedOut: true as const };
  const overdue = { definition, state: { ...state, lineage } };
  if (mayLackPivot(context.state, stored) || hasPivotElsewhere(context.table, stored))
    return overdue;
  const after = withCancellationRequested(overdue, rolledBack.state.rollbackReason, context.timeMs);
  return interruptedBy('timeout', after, context);
}
