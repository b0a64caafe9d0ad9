// The one rule for every ending of a typed workflow (docs/reference/pivots.md). An ending that skips
// the steps after a payout leaves that payout unbooked, so the next run pays again.
//
// Invariants
//   PV6. Nothing automatic ends an all-or-nothing workflow once its pivot may have succeeded, which
//        includes a pivot that a restore may have lost. Only a deliberate act does.
//   PV7. While a pivot is in doubt, the ending is pending. The command that removes the doubt drops
//        the ending or begins the rollback, before the family records anything further.
//   PV8. The failure of a child can end its parent, so the pivots of its relatives hold back its
//        timeout and its exhausted attempts too.

import type { EndingCause, Transaction } from '../../transaction/index.ts';
import type { PivotSummary } from '../pivots.ts';

export interface EndingFacts {
  readonly isAllOrNothing: boolean;
  /** The pivots of the workflow, its descendants and its earlier runs. */
  readonly own: PivotSummary;
  /** The other pivots of the family that its failure could end. */
  readonly relatives: () => PivotSummary;
  /** The cluster from which the workflow was restored may have passed a pivot. */
  readonly mayLackPivot: () => boolean;
  /** The workflow is a child whose function has returned. */
  readonly hasReturned: boolean;
}

/** `wait`: the workflow runs on, and each change decides the ending again. `drop`: it runs on. */
export type Verdict = 'end' | 'wait' | 'drop' | 'succeed';

export function decideEnding(cause: EndingCause, facts: EndingFacts): Verdict {
  const { isAllOrNothing, own, relatives, mayLackPivot, hasReturned } = facts;
  // A subscription must be able to end in a later month, so a commit releases some endings.
  const heldBy = (passed: 'hasPassed' | 'hasUncommitted', ...pivots: PivotSummary[]): Verdict => {
    if (hasReturned || pivots.some((one) => one[passed]) || mayLackPivot()) return 'drop';
    return pivots.some(({ isInDoubt }) => isInDoubt) ? 'wait' : 'end';
  };
  switch (cause) {
    case 'failure':
    case 'cancel':
    case 'abort':
    case 'parentCancel':
    case 'parentAbort':
    case 'forceStop':
      return 'end';
    case 'tryCancel':
      return heldBy('hasPassed', own);
    case 'timeout':
      return isAllOrNothing ? heldBy('hasPassed', own, relatives()) : 'end';
    case 'exhausted':
      return isAllOrNothing ? heldBy('hasUncommitted', own, relatives()) : 'end';
    case 'parentRollback':
      if (!isAllOrNothing) return 'end';
      if (hasReturned) return own.hasPassed ? 'succeed' : 'end';
      return heldBy('hasUncommitted', own) === 'end' ? 'end' : 'wait';
  }
}

/** The cause with which a rollback ends the workflow's children. */
export function causeForChildren({ state: { lineage } }: Transaction): EndingCause {
  // The parent's force stop has reached it, but its own rollback has begun before that took effect.
  if (lineage?.isOrphan === true) return 'parentAbort';
  // A rollback from before cluster version 19 has no cause, and waits for no child.
  switch (lineage?.escalatedBy ?? lineage?.endedBy ?? 'cancel') {
    case 'cancel':
    case 'parentCancel':
      return 'parentCancel';
    case 'abort':
    case 'parentAbort':
    case 'forceStop':
      return 'parentAbort';
    case 'failure':
    case 'tryCancel':
    case 'timeout':
    case 'exhausted':
    case 'parentRollback':
      return 'parentRollback';
  }
}
